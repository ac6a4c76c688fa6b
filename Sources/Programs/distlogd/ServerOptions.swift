import ArgumentParser
import Settings

/// The command-line flags for all settings, and the flag that names the configuration file.
struct ServerOptions: ParsableCommand, SettingOptions {
  var flags = SettingFlags(Setting.all, configHelp: "YAML configuration file. (DISTLOG_CONFIG)") {
    $0.help + ($0.standard.isEmpty ? "" : " (default: \($0.standard))")
  }
}
