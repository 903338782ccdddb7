// A stored value means what its writer's schema says. Each value of a format with a schema therefore ends with a tag
// that identifies the schema, and `run/versions/stored-schemas.ts` keeps the schema of each tag in the cluster.
import { hash } from 'node:crypto'
import { errorMessage, getOrInsert, MillraceError } from '@millrace/base'
import type { ConversionOptions, ReaderSchema, SchemaConverter } from '@millrace/client'

/** The schemas with which an application has stored values. */
export interface KnownSchemas {
  /** The definition of each schema, by its tag. */
  readonly definitions: ReadonlyMap<string, string>
  /** The tag to assume for the values in a topic that earlier library releases wrote without one. */
  readonly untagged: ReadonlyMap<string, string>
}

/**
 * A tag is stored as a space followed by 16 whitespace characters of two bits each. The value thus remains JSON, which
 * earlier library releases and other readers of a changelog can parse.
 */
const DIGITS = ' \t\n\r'
const TAG_BYTES = 17
const NO_TAG = Buffer.alloc(0)

export function schemaTag(definition: string): string {
  return hash('sha256', definition, 'hex').slice(0, 8)
}

function encodeTag(tag: string): Buffer {
  const digits = Number.parseInt(tag, 16).toString(4).padStart(TAG_BYTES, '0')
  return Buffer.from(Array.from(digits, (digit) => DIGITS[Number(digit)]).join(''))
}

/** Returns the tag at the end of a stored value, or null if it has none. */
export function readTag(bytes: Uint8Array): string | null {
  let number = 0
  for (let at = bytes.length - TAG_BYTES; at < bytes.length; at++) {
    const digit = DIGITS.indexOf(String.fromCharCode(bytes[at] ?? 0))
    if (digit < 0) return null
    number = 4 * number + digit
  }
  return number.toString(16).padStart(8, '0')
}

export function withoutTag(bytes: Uint8Array): Uint8Array {
  return readTag(bytes) === null ? bytes : bytes.subarray(0, -TAG_BYTES)
}

export interface UpgradeOptions extends ConversionOptions {
  /** Whether a value that cannot be converted keeps its fields. Use it for values that will be replaced. */
  readonly isLenient?: boolean
}

/** Tags the values of one reader schema, and converts those that other schemas wrote. */
export class WriterSchemas {
  /** Formats are created with the application, long before a worker can tell them what the cluster knows. */
  private static readonly all = new WeakMap<ReaderSchema, WriterSchemas>()
  private readonly reader: ReaderSchema
  private readonly converters = new Map<string, SchemaConverter>()
  private readonly known = { definitions: new Map<string, string>(), untagged: new Map<string, string>() }
  private ownTag: string | null = null
  private suffix: Buffer = NO_TAG

  private constructor(reader: ReaderSchema) {
    this.reader = reader
  }

  static of(reader: ReaderSchema): WriterSchemas {
    return getOrInsert(WriterSchemas.all, reader, () => new WriterSchemas(reader))
  }

  /**
   * Adds what the cluster knows of an application. Others in this process may share the format, so nothing is
   * forgotten. The reader schema must be loaded. Until this call, values get no tag.
   */
  learn(known: KnownSchemas): void {
    const { definition } = this.reader
    if (definition === undefined) return
    const { definitions, untagged } = this.known
    const { size } = definitions
    for (const [tag, text] of known.definitions) definitions.set(tag, text)
    for (const [topic, tag] of known.untagged) untagged.set(topic, tag)
    if (definitions.size > size) this.converters.clear()
    this.ownTag = schemaTag(definition)
    this.suffix = encodeTag(this.ownTag)
  }

  withTag(json: Uint8Array): Uint8Array {
    return this.suffix === NO_TAG ? json : Buffer.concat([json, this.suffix])
  }

  /** Returns the function that takes the values in these bytes to the reader schema. */
  upgrader(bytes: Uint8Array, topic: string, options: UpgradeOptions = {}): (value: unknown) => unknown {
    const tag = readTag(bytes) ?? this.known.untagged.get(topic) ?? this.ownTag
    if (tag === null || tag === this.ownTag) return (value) => this.reader.resolve(value, options)
    const converter = this.converter(tag, topic)
    return (value) => {
      try {
        return converter.convert(value, options)
      } catch (cause) {
        if (options.isLenient === true) return this.reader.resolve(value)
        const message = `A value in ${topic} cannot be converted to the schema of this version: ${errorMessage(cause)}`
        throw new MillraceError('IO_FAILED', message, { cause, fix: READABLE })
      }
    }
  }

  converter(tag: string, topic: string): SchemaConverter {
    const { reader, known } = this
    return getOrInsert(this.converters, tag, () => {
      const definition = known.definitions.get(tag)
      if (definition !== undefined && reader.converter)
        return reader.converter(definition, [...known.definitions.values()])
      // A newer version may have started after this task did. The task reads the schemas again when it restarts.
      throw new MillraceError('IO_FAILED', `A value in ${topic} was written with the unknown schema ${tag}.`, {
        retriable: true,
        fix: 'If the task does not recover, start a worker of the version that wrote the value: it stores its schemas.',
      })
    })
  }
}

export const READABLE =
  'Use a schema that can read the stored values, for example with a default for each new field, or the one that wrote them.'
