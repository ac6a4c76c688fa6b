import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import org.apache.kafka.common.message.ApiMessageType.ListenerType;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.requests.ResponseHeader;

/** Prints each request that a broker answers, in each version and with default fields. Parses the response that it then reads, if any. */
public class JavaRequests {
    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (ApiKeys api : ApiKeys.apisForListener(ListenerType.BROKER)) {
            for (short version = api.oldestVersion(); version <= api.latestVersion(false); version++) {
                var header = new RequestHeader(api, version, "tests", 7);
                var body = api.messageType.newRequest();
                if (body instanceof ProduceRequestData produce) produce.setAcks((short) -1);
                ByteBuffer request = RequestUtils.serialize(header.data(), header.headerVersion(), body, version);
                System.out.println("request " + api.id + " " + version + " " + HexFormat.of().formatHex(request.array()));
                ByteBuffer response = ByteBuffer.wrap(HexFormat.of().parseHex(input.readLine()));
                if (!response.hasRemaining()) continue;
                ResponseHeader.parse(response, api.responseHeaderVersion(version));
                api.messageType.newResponse().read(new ByteBufferAccessor(response), version);
                if (response.hasRemaining()) throw new AssertionError(api.name + " " + version + " has bytes left");
            }
        }
    }
}
