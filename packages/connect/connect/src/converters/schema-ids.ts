import { MillraceError } from '@millrace/base'
import {
  type RegistryConnection,
  RegistryError,
  type Schema as RegisteredSchema,
  type SchemaRegistry,
  schemaRegistry,
  type SchemaToRegister,
} from '@millrace/registry'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { Schema } from '../schema.ts'
import { DataError } from './data-error.ts'

export const REGISTRY_URL = 'schema.registry.url'

/** The settings of all converters that keep their schemas in a schema registry. */
export const REGISTRY_CONFIG = {
  'schema.registry.url': {
    type: 'LIST',
    importance: 'HIGH',
    doc: 'URLs of the schema registry, such as http://127.0.0.1:8081.',
  },
  'ignore.default.for.nullables': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Keep a null in an optional field instead of replacing it with the default.',
  },
  'auto.register.schemas': { type: 'BOOLEAN', default: true, doc: 'Register the schemas of records that are written.' },
  'use.latest.version': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Write with the latest schema of the subject. It has an effect only with auto.register.schemas=false.',
  },
  'use.schema.id': { type: 'INT', default: -1, doc: 'Write with the registered schema that has this id.' },
  'basic.auth.credentials.source': {
    type: 'STRING',
    default: 'URL',
    oneOf: ['URL', 'USER_INFO', 'SASL_INHERIT'],
    doc: 'USER_INFO takes the username and password from basic.auth.user.info, SASL_INHERIT from the login to the cluster.',
  },
  'basic.auth.user.info': {
    type: 'PASSWORD',
    default: null,
    doc: 'The credentials for the registry, as NAME:PASSWORD.',
  },
  'schema.registry.basic.auth.user.info': {
    type: 'PASSWORD',
    default: null,
    doc: 'The same as basic.auth.user.info.',
  },
  'bearer.auth.credentials.source': {
    type: 'STRING',
    default: null,
    oneOf: ['STATIC_TOKEN', 'SASL_OAUTHBEARER_INHERIT'],
    doc: 'STATIC_TOKEN takes the token from bearer.auth.token.',
  },
  'bearer.auth.token': { type: 'PASSWORD', default: null, doc: 'A token for the registry.' },
  'key.subject.name.strategy': strategy('keys'),
  'value.subject.name.strategy': strategy('values'),
} as const satisfies ConfigKeys

export type RegistrySettings = ConfigOf<typeof REGISTRY_CONFIG> & { readonly registry?: RegistryConnection | undefined }

function strategy(of: string) {
  return {
    type: 'CLASS',
    default: 'io.confluent.kafka.serializers.subject.TopicNameStrategy',
    doc: `How the subjects of the schemas of ${of} are named: TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy.`,
  } as const
}

export type ConvertedKey = 'key' | 'value'

const STRATEGIES: Readonly<Record<string, 'topic' | 'record' | 'topic-record'>> = {
  TopicNameStrategy: 'topic',
  RecordNameStrategy: 'record',
  TopicRecordNameStrategy: 'topic-record',
}

function subjectNameStrategy(config: RegistrySettings, part: ConvertedKey): 'topic' | 'record' | 'topic-record' {
  return STRATEGIES[config[`${part}.subject.name.strategy`].split('.').at(-1) ?? ''] ?? 'topic'
}

/** Creates a client for the configured schema registry. */
function createRegistry(config: RegistrySettings, part: ConvertedKey): SchemaRegistry {
  const login = config['basic.auth.user.info'] ?? config['schema.registry.basic.auth.user.info'] ?? ''
  const [username = '', password = ''] = login.split(/:(.*)/s)
  const token = config['bearer.auth.token']
  return schemaRegistry({
    ...config.registry,
    url: config['schema.registry.url'],
    subjectNameStrategy: subjectNameStrategy(config, part),
    ...(username !== '' && { auth: { username, password } }),
    ...(username === '' && token !== null && { auth: { token } }),
  })
}

/** A registered schema, with which a value is written. */
export interface WrittenSchema {
  readonly id: number
  readonly schema: RegisteredSchema
}

/** Finds or registers the schemas of the records that a converter writes. */
export class SchemaIds {
  readonly registry: SchemaRegistry
  private readonly config: RegistrySettings
  readonly part: ConvertedKey

  constructor(config: RegistrySettings, part: ConvertedKey) {
    this.config = config
    this.part = part
    this.registry = createRegistry(config, part)
  }

  /** Returns the subject for a topic and record name, according to the subject name strategy. */
  subject(topic: string, recordName: string | null): string {
    const strategy = subjectNameStrategy(this.config, this.part)
    if (strategy === 'topic') return `${topic}-${this.part}`
    if (recordName === null)
      throw new DataError(
        `the schema of the ${this.part} for the topic ${topic} has no name, from which ${this.part}.subject.name.strategy makes the subject`,
      )
    return strategy === 'record' ? recordName : `${topic}-${recordName}`
  }

  /** Returns the schema that the settings require for a subject, or null if each record's own schema is used. */
  async configuredSchema(subject: string): Promise<WrittenSchema | null> {
    const { registry, config } = this
    const given = config['use.schema.id']
    if (given < 0 && (config['auto.register.schemas'] || !config['use.latest.version'])) return null
    try {
      const id = given >= 0 ? given : (await registry.admin.schema(subject)).id
      return { id, schema: await registry.admin.schemaWithId(id, subject) }
    } catch (cause) {
      if (!(cause instanceof RegistryError && cause.status === 404)) throw cause
      // The settings have chosen this schema, so the record must not be skipped for its absence.
      const fix = `Register the schema, or change ${given >= 0 ? 'use.schema.id' : 'use.latest.version'}.`
      throw new MillraceError('CONFIG_INVALID', cause.message, { fix, cause })
    }
  }

  /** The latest schema of a subject; null if it has none. */
  async latest(subject: string): Promise<WrittenSchema | null> {
    const { admin } = this.registry
    const latest = await admin.schema(subject).catch((error: unknown) => {
      if (error instanceof RegistryError && error.status === 404) return null
      throw error
    })
    return latest === null ? null : { id: latest.id, schema: await admin.schemaWithId(latest.id, subject) }
  }

  async has(subject: string, schema: SchemaToRegister): Promise<boolean> {
    return (await this.registry.admin.find(subject, schema)) !== null
  }

  /** Registers a record's schema, or only looks it up if the settings forbid registration. */
  async register(subject: string, given: SchemaToRegister & { readonly schema: string }): Promise<WrittenSchema> {
    const { admin } = this.registry
    const schema: RegisteredSchema = { type: given.type ?? 'AVRO', text: given.schema, references: [] }
    if (this.config['auto.register.schemas']) return { id: await admin.register(subject, given), schema }
    const found = await admin.find(subject, given)
    if (found !== null) return { id: found.id, schema }
    throw new DataError(
      `the subject ${subject} does not have the schema of the record, and auto.register.schemas=false forbids registering it. To write with the latest schema, set use.latest.version=true. The schema is: ${given.schema}`,
    )
  }
}

const OF_TYPE: Readonly<Record<string, Schema>> = {
  string: Object.freeze({ type: 'string' }),
  boolean: Object.freeze({ type: 'boolean' }),
  bigint: Object.freeze({ type: 'int64' }),
}
const LONG: Schema = Object.freeze({ type: 'int64' })
const DOUBLE: Schema = Object.freeze({ type: 'float64' })
const BYTES: Schema = Object.freeze({ type: 'bytes' })

/** Infers the schema of a schemaless primitive value. Returns null for other values. */
export function inferSchema(value: unknown): Schema | null {
  if (typeof value === 'number') return Number.isSafeInteger(value) ? LONG : DOUBLE
  return value instanceof Uint8Array ? BYTES : (OF_TYPE[typeof value] ?? null)
}
