/** Settings as text, by name. */
export type Properties = ReadonlyMap<string, string>

/** The types of settings in Kafka's DescribeConfigs. */
export type ConfigType = 'boolean' | 'string' | 'int' | 'short' | 'long' | 'double' | 'list' | 'class' | 'password'

/**
 * The declaration of a setting. It is used to read server.properties, to check values, and for the
 * DescribeConfigs responses. Settings of Kafka have the same names here.
 */
export interface ConfigKey {
  readonly name: string
  readonly type: ConfigType
  /** As text, as in a properties file; null if there is no default. */
  readonly default: string | null
  readonly documentation: string
  /** `broker`: a setting in server.properties. */
  readonly scope: 'topic' | 'broker' | 'group'
  /** `none`: a setting of Kafka that is accepted but has no effect in Millrace. */
  readonly effect: 'yes' | 'none'
  /** Whether the value can change while the broker runs. */
  readonly dynamic: boolean
  /**
   * For topic and group settings: the broker settings that give the default, in order of priority, e.g. `log.retention.ms`, `log.retention.minutes`.
   */
  readonly brokerKeys: readonly BrokerDefault[]
  /** Null if the text is valid, else what it must be. The text follows "KEY=VALUE: ". */
  problem(text: string): string | null
}

export interface BrokerDefault {
  readonly name: string
  /** The broker's value times this is the topic's value (hours to milliseconds). */
  readonly factor: number
}
