import type { RegistryConnection } from '@millrace/registry'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { ConfigProblem, Properties } from '../connector.ts'
import { isNull } from '../record.ts'
import { parseConfig } from '../settings/config-values.ts'
import { AVRO_CONFIG, avroConverter } from './avro-converter.ts'
import type { Converter } from './converter.ts'
import { headerConverter } from './header-text.ts'
import { JSON_CONFIG, JsonConverter } from './json-converter.ts'
import { JSON_SCHEMA_CONFIG, JsonSchemaConverter } from './json-schema-converter.ts'
import { PROTOBUF_CONFIG } from './protobuf-config.ts'
import { ProtobufConverter } from './protobuf-converter.ts'
import { type ConvertedKey, REGISTRY_URL } from './schema-ids.ts'
import { booleanConverter, bytesConverter, numberConverter, stringConverter } from './simple-converters.ts'

export type ConvertedPart = 'key' | 'value' | 'header'

/** A converter class that a configuration can name. */
export interface ConverterClass {
  /** The fully qualified name of the Java class. */
  readonly name: string
  readonly config: ConfigKeys
  create(
    properties: Properties,
    part: ConvertedPart,
    registry?: RegistryConnection,
  ): { readonly converter: Converter | null; readonly problems: readonly ConfigProblem[] }
}

const CONVERTERS = 'org.apache.kafka.connect.converters.'
const CONFLUENT = 'io.confluent.connect.'

function withoutConfig(name: string, converter: Converter): ConverterClass {
  return { name, config: {}, create: () => ({ converter, problems: [] }) }
}

function withConfig<Keys extends ConfigKeys>(
  name: string,
  config: Keys,
  create: (config: ConfigOf<Keys>, part: ConvertedKey) => Converter,
): ConverterClass {
  return {
    name,
    config,
    create(properties, part, registry) {
      const { values, problems } = parseConfig(config, properties)
      return {
        converter: problems.length > 0 ? null : create({ ...values, registry }, part === 'key' ? 'key' : 'value'),
        problems,
      }
    },
  }
}

export const CONVERTER_CLASSES: readonly ConverterClass[] = [
  withConfig('org.apache.kafka.connect.json.JsonConverter', JSON_CONFIG, (config) => new JsonConverter(config)),
  withConfig(`${CONFLUENT}avro.AvroConverter`, AVRO_CONFIG, avroConverter),
  withConfig(
    `${CONFLUENT}protobuf.ProtobufConverter`,
    PROTOBUF_CONFIG,
    (config, part) => new ProtobufConverter(config, part),
  ),
  withConfig(
    `${CONFLUENT}json.JsonSchemaConverter`,
    JSON_SCHEMA_CONFIG,
    (config, part) => new JsonSchemaConverter(config, part),
  ),
  withoutConfig('org.apache.kafka.connect.storage.StringConverter', stringConverter),
  withoutConfig('org.apache.kafka.connect.storage.SimpleHeaderConverter', headerConverter),
  withoutConfig(`${CONVERTERS}ByteArrayConverter`, bytesConverter),
  withoutConfig(`${CONVERTERS}BooleanConverter`, booleanConverter),
  ...(['Short', 'Integer', 'Long', 'Float', 'Double'] as const).map((type) =>
    withoutConfig(`${CONVERTERS}${type}Converter`, numberConverter(`${type}Converter`)),
  ),
]

/** Finds a converter class by its fully qualified or simple name. */
export function findConverter(name: string): ConverterClass | null {
  return CONVERTER_CLASSES.find((converter) => converter.name === name || converter.name.endsWith(`.${name}`)) ?? null
}

/**
 * Returns a converter's class and its settings without their prefix, such as `key.converter.`. A connector's converter
 * settings replace the worker's entirely.
 */
export function converterSettings(
  part: ConvertedPart,
  connector: Properties,
  worker: Properties,
): { readonly name: string; readonly settings: Properties } {
  const key = `${part}.converter`
  const from = connector[key] === undefined ? worker : connector
  const own = Object.entries(from).flatMap(([one, value]) =>
    one.startsWith(`${key}.`) ? [[one.slice(key.length + 1), value] as const] : [],
  )
  const url = worker[REGISTRY_URL]
  return {
    name: from[key] ?? DEFAULTS[part],
    settings: { ...(url !== undefined && { [REGISTRY_URL]: url }), ...Object.fromEntries(own) },
  }
}

/**
 * Creates the configured converter. `registry` has the options for connecting to the schema registry, including those
 * inherited from the cluster connection.
 */
export function converterOf(
  part: ConvertedPart,
  connector: Properties,
  worker: Properties,
  registry?: RegistryConnection,
): { readonly converter: Converter | null; readonly problems: readonly ConfigProblem[] } {
  const key = `${part}.converter`
  const { name, settings } = converterSettings(part, connector, worker)
  const found = findConverter(name)
  if (found === null)
    return {
      converter: null,
      problems: [{ key, message: `Invalid value ${name} for configuration ${key}: Class ${name} could not be found.` }],
    }
  const { converter, problems } = found.create(settings, part, registry)
  return {
    converter: converter && preservingNull(converter),
    problems: problems.map((problem) => ({ ...problem, key: `${key}.${problem.key}` })),
  }
}

/**
 * Wraps a converter so that a null value is always written as a Kafka null. If it were encoded like other values,
 * compaction would not recognize the tombstone, and the converter would register a schema for it.
 */
function preservingNull(converter: Converter): Converter {
  return {
    encode: (topic, data) => (isNull(data) ? null : converter.encode(topic, data)),
    decode: (...given) => converter.decode(...given),
  }
}

const DEFAULTS: Readonly<Record<ConvertedPart, string>> = {
  key: 'org.apache.kafka.connect.json.JsonConverter',
  value: 'org.apache.kafka.connect.json.JsonConverter',
  header: 'org.apache.kafka.connect.storage.SimpleHeaderConverter',
}
