// The client of kafka_rows.py, on librdkafka.
//
//   kafka_client produce|paced|single|consume TOPIC PARTITIONS RECORDS VALUES [SETTING=VALUE]...
//
// Connects, prints "ready", and waits for a line of input. Then it works, prints its figures as JSON, and keeps its connections
// until the input ends. `single` waits for each acknowledgement before it sends the next record. `paced` flushes every 100 ms.
// With a transactional.id, a transaction ends wherever a producer has waited for all its records.
//
// Record n has line n of the file VALUES, cyclically, and belongs at offset n / PARTITIONS of partition n % PARTITIONS.
// Kafka's markers may add one offset for each commit. Any other outcome is an error.
// The records at offset 0 are not counted: a producer opens its connections with them.
#include <err.h>
#include <librdkafka/rdkafka.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

// Values differ in their first bytes. Comparing all bytes would take CPU time from the servers.
enum { MAX_VALUES = 1 << 14, MAX_PARTITIONS = 1024, COMPARED_BYTES = 32, POLLED_RECORDS = 1000, TIMEOUT_MS = 60000 };
static struct value { char *bytes; size_t size; } values[MAX_VALUES];
static long value_count, partitions, records, sent, verified, commits, next_offsets[MAX_PARTITIONS];
static const double PACE_SECONDS = 0.1;
static bool is_transactional, is_paced;
static rd_kafka_t *client;
static rd_kafka_topic_t *topic;

static double seconds(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static void require(rd_kafka_resp_err_t error, const char *what) {
  if (error) errx(1, "cannot %s: %s", what, rd_kafka_err2str(error));
}

static void require_done(rd_kafka_error_t *error, const char *what) {
  if (error) errx(1, "cannot %s: %s", what, rd_kafka_error_string(error));
}

static void load_values(const char *path) {
  FILE *file = fopen(path, "r");
  if (!file) err(1, "%s", path);
  for (ssize_t size; value_count < MAX_VALUES && (size = getline(&values[value_count].bytes, &(size_t){0}, file)) > 0;) {
    if (size <= COMPARED_BYTES) errx(1, "%s has a line of fewer than %d bytes", path, COMPARED_BYTES);
    values[value_count++].size = size - 1;
  }
  if (!value_count) errx(1, "%s is empty", path);
  fclose(file);
}

static void verify(const rd_kafka_message_t *record) {
  if (record->err) errx(1, "partition %d: %s", record->partition, rd_kafka_message_errstr(record));
  long offset = next_offsets[record->partition]++;
  if (record->offset != offset && record->offset != offset + commits)
    errx(1, "partition %d: offset %ld instead of %ld", record->partition, record->offset, offset);
  struct value value = values[(offset * partitions + record->partition) % value_count];
  if (record->len != value.size || memcmp(record->payload, value.bytes, COMPARED_BYTES))
    errx(1, "partition %d has a wrong value at offset %ld", record->partition, offset);
  verified++;
}

static void verify_ends(void) {
  for (int partition = 0; partition < partitions; partition++) {
    int64_t first, end, expected = 1 + records / partitions + (partition < records % partitions);
    require(rd_kafka_query_watermark_offsets(client, rd_kafka_topic_name(topic), partition, &first, &end, TIMEOUT_MS),
            "list offsets");
    if (first != 0 || end < expected || end > expected + commits)
      errx(1, "partition %d spans %ld to %ld, not 0 to %ld", partition, first, end, expected);
  }
}

static void delivered(rd_kafka_t *producer, const rd_kafka_message_t *record, void *context) { verify(record); }

static void open_client(rd_kafka_type_t type, const char *name, char **settings) {
  char error[512];
  rd_kafka_conf_t *configuration = rd_kafka_conf_new();
  for (; *settings; settings++) {
    char *value = *settings, *key = strsep(&value, "=");
    is_transactional |= !strcmp(key, "transactional.id");
    if (rd_kafka_conf_set(configuration, key, value, error, sizeof error)) errx(1, "%s", error);
  }
  if (type == RD_KAFKA_PRODUCER) rd_kafka_conf_set_dr_msg_cb(configuration, delivered);
  if (!(client = rd_kafka_new(type, configuration, error, sizeof error))) errx(1, "%s", error);
  if (!(topic = rd_kafka_topic_new(client, name, NULL))) require(rd_kafka_last_error(), "open the topic");
  const struct rd_kafka_metadata *metadata;
  require(rd_kafka_metadata(client, 0, topic, &metadata, TIMEOUT_MS), "get metadata");
  rd_kafka_metadata_destroy(metadata);
  if (is_transactional) require_done(rd_kafka_init_transactions(client, TIMEOUT_MS), "initialize transactions");
}

static void produce(long count) {
  if (is_transactional) require_done(rd_kafka_begin_transaction(client), "begin a transaction");
  for (long end = sent + count; sent < end; sent++) {
    struct value value = values[sent % value_count];
    while (rd_kafka_produce(topic, sent % partitions, 0, value.bytes, value.size, NULL, 0, NULL)) {
      if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL) require(rd_kafka_last_error(), "produce");
      rd_kafka_poll(client, 100);
    }
    if (sent % POLLED_RECORDS == 0) rd_kafka_poll(client, 0);
  }
  if (is_transactional) {
    require_done(rd_kafka_commit_transaction(client, -1), "commit");  // flushes first, which ends linger.ms
    commits++;
  } else if (is_paced) {
    require(rd_kafka_flush(client, TIMEOUT_MS), "flush");
  }
  while (verified < sent) rd_kafka_poll(client, 100);  // message.timeout.ms bounds this
}

// Each step has as many records as took PACE_SECONDS so far. A timer would not do: in that time, the client can queue
// several times as many records, and the flush waits for them all.
static void produce_paced(void) {
  double begun = seconds(CLOCK_MONOTONIC);
  long steps = 0;
  for (long done = 0, count = 10 * POLLED_RECORDS; done < records; steps++) {
    if (count > records - done) count = records - done;
    produce(count);
    done += count;
    count = done * PACE_SECONDS / (seconds(CLOCK_MONOTONIC) - begun);
    if (count < MAX_PARTITIONS) count = MAX_PARTITIONS;  // reaches each partition, and ends where no commit fits the pace
  }
  printf("\"interval\": %f, ", (seconds(CLOCK_MONOTONIC) - begun) / steps);
}

static void consume(void) {
  rd_kafka_queue_t *queue = rd_kafka_queue_new(client);
  for (int partition = 0; partition < partitions; partition++) {
    next_offsets[partition] = 1;
    if (rd_kafka_consume_start_queue(topic, partition, 1, queue)) require(rd_kafka_last_error(), "consume");
  }
  for (long left; (left = records - verified) > 0;) {
    rd_kafka_message_t *polled[POLLED_RECORDS];
    ssize_t count = rd_kafka_consume_batch_queue(queue, TIMEOUT_MS, polled, left < POLLED_RECORDS ? left : POLLED_RECORDS);
    if (count <= 0) errx(1, "%ld of %ld records have not arrived", left, records);
    for (int index = 0; index < count; index++) {
      verify(polled[index]);
      rd_kafka_message_destroy(polled[index]);
    }
  }
}

static int ascending(const void *left, const void *right) {
  return (*(const double *)left > *(const double *)right) - (*(const double *)left < *(const double *)right);
}

static void produce_singly(void) {
  double *times = calloc(records, sizeof *times);
  if (!times) err(1, "calloc");
  for (long index = 0; index < records; index++) {
    double begun = seconds(CLOCK_MONOTONIC);
    produce(1);
    times[index] = seconds(CLOCK_MONOTONIC) - begun;
  }
  qsort(times, records, sizeof *times, ascending);
  printf("\"p50\": %f, \"p99\": %f, \"max\": %f, ", times[records / 2], times[records * 99 / 100], times[records - 1]);
  free(times);
}

int main(int count, char **words) {
  if (count < 6) errx(64, "expected: produce|paced|single|consume TOPIC PARTITIONS RECORDS VALUES [SETTING=VALUE]...");
  bool consumes = !strcmp(words[1], "consume"), is_single = !strcmp(words[1], "single");
  is_paced = !strcmp(words[1], "paced");
  if (!consumes && !is_single && !is_paced && strcmp(words[1], "produce")) errx(64, "unknown mode %s", words[1]);
  partitions = atol(words[3]);
  records = atol(words[4]);
  if (partitions < 1 || partitions > MAX_PARTITIONS || records < 1)
    errx(64, "needs records, and 1 to %d partitions", MAX_PARTITIONS);
  load_values(words[5]);
  open_client(consumes ? RD_KAFKA_CONSUMER : RD_KAFKA_PRODUCER, words[2], words + 6);
  if (consumes) verify_ends();
  else produce(partitions);
  setlinebuf(stdout);
  puts("ready");
  if (getchar() == EOF) _Exit(1);

  double begun = seconds(CLOCK_MONOTONIC), used = seconds(CLOCK_PROCESS_CPUTIME_ID);
  printf("{");
  if (consumes) consume();
  else if (is_single) produce_singly();
  else if (is_paced) produce_paced();
  else produce(records);
  printf("\"seconds\": %f, \"client\": %f}\n", seconds(CLOCK_MONOTONIC) - begun, seconds(CLOCK_PROCESS_CPUTIME_ID) - used);
  while (getchar() != EOF) {}
  if (!consumes) verify_ends();
  _Exit(0);  // OpenSSL's exit handler must not run beside librdkafka's threads
}
