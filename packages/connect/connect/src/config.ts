/** The type of a configuration value, as Kafka Connect's REST API names it. */
export type ConfigType = 'BOOLEAN' | 'STRING' | 'INT' | 'SHORT' | 'LONG' | 'DOUBLE' | 'LIST' | 'PASSWORD' | 'CLASS'

/** The definition of a configuration key. */
export interface ConfigKey {
  readonly type: ConfigType
  /** The default value. If omitted, the key is required. If null, the key is optional. */
  readonly default?: string | number | boolean | readonly string[] | null
  readonly doc: string
  /** The allowed values. They are case-insensitive; the task gets the value as it is written here. */
  readonly oneOf?: readonly string[]
  /** The lowest number that passes validation. Default: no limit. */
  readonly min?: number
  /** The highest number that passes validation. Default: no limit. */
  readonly max?: number
  /** How prominently consoles show the key. It has no effect on the connector. */
  readonly importance?: 'HIGH' | 'MEDIUM' | 'LOW'
  /** The heading under which consoles show the key. */
  readonly group?: string
  /** The label of the key in consoles. Default: the key. */
  readonly displayName?: string
  /** Marks a key that is accepted for compatibility but has no effect. One warning lists all such keys that are set. */
  readonly ignored?: boolean
}

/**
 * The configuration keys of a connector. Write them as `{ … } as const satisfies ConfigKeys`, so that {@link ConfigOf}
 * knows the types of the values.
 */
export type ConfigKeys = Readonly<Record<string, ConfigKey>>

interface ValueTypes {
  readonly BOOLEAN: boolean
  readonly STRING: string
  readonly INT: number
  readonly SHORT: number
  readonly LONG: number
  readonly DOUBLE: number
  readonly LIST: readonly string[]
  readonly PASSWORD: string
  readonly CLASS: string
}

type Given<Key extends ConfigKey> = Key extends { readonly oneOf: readonly (infer One)[] }
  ? Key['type'] extends 'LIST'
    ? readonly One[]
    : One
  : ValueTypes[Key['type']]

type ValueOf<Key extends ConfigKey> = Given<Key> | (Key extends { readonly default: null } ? null : never)

/** The values of a configuration, by key. */
export type ConfigOf<Keys extends ConfigKeys> = { readonly [Name in keyof Keys]: ValueOf<Keys[Name]> }
