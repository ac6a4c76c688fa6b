import LogAPI
import Testing

@testable import DistlogClient

struct LogSettingTests {
  @Test(arguments: LogSetting.all, [Int64(1), -1])
  func `each setting goes from a log's options to its description, and changes no other`(
    setting: LogSetting, value: Int64
  ) {
    var options = LogOptions()
    options[setting] = value
    var info = LogInfo()
    info.config = options.config
    #expect(LogSetting.all.filter { options.config[$0] != 0 } == [setting])
    #expect(LogDescription(info)[setting] == value)
    #expect(options.differences(from: LogDescription(info), contentType: "").isEmpty)
    options[setting] = -value
    #expect(options.differences(from: LogDescription(info), contentType: "") == [setting.title])
  }
}
