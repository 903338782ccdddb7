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
  /** The default as it would appear in a properties file, or null if there is none. */
  readonly default: string | null
  readonly documentation: string
  /** What the setting applies to. Settings with the scope `broker` belong in server.properties. */
  readonly scope: 'topic' | 'broker' | 'group'
  /** Whether the setting has an effect. `none` marks a Kafka setting that Millrace accepts but ignores. */
  readonly effect: 'yes' | 'none'
  /** Whether the value can change while the broker runs. */
  readonly dynamic: boolean
  /**
   * For topic and group settings: the broker settings that give the default, in order of priority, e.g.
   * `log.retention.ms`, `log.retention.minutes`.
   */
  readonly brokerKeys: readonly BrokerDefault[]
  /**
   * Returns null if the text is valid. Otherwise returns what a valid value must look like, as a phrase that an error
   * message appends to "KEY=VALUE: ".
   */
  problem(text: string): string | null
}

export interface BrokerDefault {
  readonly name: string
  /** The factor that converts the broker's value to the topic's unit, such as hours to milliseconds. */
  readonly factor: number
}
