import type { Format, FormatContext } from '@millrace/client'
import type { JsonTextOptions } from '@millrace/registry'
import { UsageError } from '../failure.ts'
import { toCliError, openRegistry, type RegistryOptions } from './registry-access.ts'
import { readSchemaFile, parseReferences, parseSchemaType } from './schema-files.ts'

export interface EncodeOptions extends RegistryOptions {
  readonly keyFormat?: string
  readonly valueFormat?: string
  /** The key and value schema files. By default, the latest schemas in the registry are used. */
  readonly keySchema?: string
  readonly schema?: string
  /** The other schemas that the value schema references. */
  readonly reference?: readonly string[]
  /**
   * Whether `--registry` was given on the command line. This is a usage error unless another option needs the registry.
   */
  readonly hasRegistry?: boolean
  /** Selects the message type if the Protobuf schema defines several. */
  readonly message?: string
}

/** Turns JSON into the bytes of a key or value. Throws if it does not fit the schema. */
export type Encode = (json: string) => Uint8Array

/** The encoders for keys and values. A null encoder leaves the bytes unchanged. */
export interface RecordEncoder {
  readonly key: Encode | null
  readonly value: Encode | null
}

/** Creates the encoders, fetching their schemas from the registry or registering the given schema files. */
export async function openEncoder(topic: string, options: EncodeOptions): Promise<RecordEncoder> {
  const key = formatOptions('--key-format', options.keyFormat, options.keySchema)
  const value = formatOptions('--value-format', options.valueFormat, options.schema)
  const { reference, message } = options
  if (value?.schema === undefined && reference !== undefined)
    throw new UsageError('--reference needs --schema.', 'Give the file with the schema that uses the other one.')
  if (value === null && message !== undefined)
    throw new UsageError('--message needs a schema.', 'Use --value-format protobuf, or --schema with a .proto file.')
  if (key === null && value === null)
    throw new UsageError('--registry needs a format.', 'Use --value-format avro, or --schema with a file.')
  const registry = await openRegistry(options)
  const open = async (given: JsonTextOptions | null, part: FormatContext['part']): Promise<Encode | null> => {
    if (given === null) return null
    const format: Format<string> = registry.jsonText(given)
    const context = { topic, part }
    await format.prepareEncode?.('', context)
    return (json) => format.encode(json, context)
  }
  const further = {
    ...(reference !== undefined && { references: parseReferences(reference) }),
    ...(message !== undefined && { message }),
  }
  try {
    return { key: await open(key, 'key'), value: await open(value && { ...value, ...further }, 'value') }
  } catch (error) {
    throw toCliError(error)
  }
}

function formatOptions(option: string, format?: string, file?: string): JsonTextOptions | null {
  if (file === undefined) return format === undefined ? null : { type: parseSchemaType(option, format) }
  if (format !== undefined) parseSchemaType(option, format)
  const { type, schema } = readSchemaFile(file, format)
  return { type, schema }
}
