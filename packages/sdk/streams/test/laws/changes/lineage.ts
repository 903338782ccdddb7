// The versions of one schema, and how programs write and read their values with each version.
import { inspect, isDeepStrictEqual } from 'node:util'
import type { Format } from '@millrace/client'
import type { SchemaRegistry } from '@millrace/registry'
import type { Random } from '../../model/random.ts'
import { Evolution, LAST_ESSENTIAL, levelsOf } from './evolution.ts'
import { type Data, type Field, formatOf, type Language, schemaOf, type Shape } from './languages.ts'

export interface LineageOptions {
  /** The prefix of the subjects in which the versions are compared. */
  readonly subject: string
  readonly language: Language
  readonly part: 'key' | 'value'
  /** The first names of the fields that hold the content. */
  readonly essential: readonly string[]
  /** Whether the first of these fields is written as a 64-bit ID. Only for JSON keys. */
  readonly hasLongIds?: boolean
}

/** A format whose values stand for a few positive integers, which are the same in every version. */
export interface Codec {
  readonly format: Format<Data>
  /** Returns a value with this content. Its other fields are those of `earlier`, if given. */
  write(content: readonly number[], earlier?: Data): Data
  /** Returns the content of a value. Throws if no record could have been decoded as this value. */
  read(data: Data): number[]
}

const PROPOSALS = 30
const LONG_IDS = 2n ** 62n

export class Lineage {
  readonly language: Language
  private readonly registry: SchemaRegistry
  private readonly options: LineageOptions
  private readonly evolution: Evolution
  private readonly shapes: Shape[]

  constructor(registry: SchemaRegistry, random: Random, options: LineageOptions) {
    this.registry = registry
    this.options = options
    this.language = options.language
    this.evolution = new Evolution(random, options.language, options.part)
    this.shapes = [this.evolution.first(options.part === 'key' ? 'Key' : 'Value', options.essential)]
  }

  get latest(): number {
    return this.shapes.length - 1
  }

  /** Adds a version that can read all earlier ones, according to the registry. Returns the change, or null. */
  async evolve(): Promise<string | null> {
    const { language, shapes } = this
    const latest = this.shape(this.latest)
    // Without a schema, nothing says that two different keys are the same.
    if (this.options.part === 'key' && schemaOf(language, latest) === null) return null
    for (let left = PROPOSALS; left > 0; left--) {
      const next = structuredClone(latest)
      const change = this.evolution.change(next)
      const isKnown = (shape: Shape): boolean =>
        isDeepStrictEqual(schemaOf(language, shape) ?? shape, schemaOf(language, next) ?? next)
      if (change === null || shapes.some(isKnown) || !(await this.isCompatible(next, [...shapes.keys()]))) continue
      shapes.push(next)
      return change
    }
    return null
  }

  /** Whether the version `reader` can read all versions up to `newest`, according to the registry. */
  async canRead(reader: number, newest: number): Promise<boolean> {
    const newer = [...this.shapes.keys()].slice(reader + 1, newest + 1)
    const names = new Map(this.allFields(reader).map(({ id, name }) => [id, name]))
    // An earlier Avro schema lacks the alias of a renamed field, so it would replace the field's value by its default.
    const isRenamed = ({ id, name }: Field): boolean => (names.get(id) ?? name) !== name
    if (this.language === 'avro' && newer.some((version) => this.allFields(version).some(isRenamed))) return false
    return this.isCompatible(this.shape(reader), newer)
  }

  codec(registry: SchemaRegistry, version: number): Codec {
    const shape = this.shape(version)
    const essential = shape.fields.filter(({ id }) => id <= LAST_ESSENTIAL).toSorted((a, b) => a.id - b.id)
    const codec: Codec = {
      format: formatOf(registry, this.language, shape),
      write: (content, earlier) =>
        earlier === undefined ? this.record(shape.fields, content) : { ...earlier, ...this.record(essential, content) },
      read: (data) => {
        const content = essential.map(({ name }) => Number(String(data[name])))
        const wrong = this.findWrong(shape.fields, data, content)
        if (wrong === undefined) return content
        throw new Error(
          `version ${version} got a wrong ${wrong.name} in ${inspect(data, { depth: 9, compact: true, breakLength: Infinity })}`,
        )
      },
    }
    return this.options.hasLongIds === true ? withLongIds(codec, (essential[0] as Field).name) : codec
  }

  private shape(version: number): Shape {
    return this.shapes[version] as Shape
  }

  private allFields(version: number): Field[] {
    return levelsOf(this.shape(version).fields).flat()
  }

  private async isCompatible(reader: Shape, writers: readonly number[]): Promise<boolean> {
    const { admin } = this.registry
    for (const version of writers) {
      const [written, read] = [schemaOf(this.language, this.shape(version)), schemaOf(this.language, reader)]
      if (written === null || read === null) continue
      const subject = `${this.options.subject}-${version}`
      await admin.register(subject, written)
      if (!(await admin.checkCompatibility(subject, read)).compatible) return false
    }
    return true
  }

  private get hasDefaults(): boolean {
    return this.language === 'avro' || this.language === 'protobuf'
  }

  /** Each field that is not essential holds its ID. In a key it holds its default, so that the key stays the same. */
  private record(fields: readonly Field[], content: readonly number[] = []): Data {
    const isKey = this.options.part === 'key'
    const written = fields.filter(({ id }) => id <= LAST_ESSENTIAL || !isKey || this.hasDefaults)
    const numberOf = ({ id }: Field): number => content[id - 1] ?? (isKey ? 0 : id)
    return Object.fromEntries(written.map((field) => [field.name, this.value(field, numberOf(field))]))
  }

  /** Returns the value of a field that stands for a number. 0 gives the default of a field that is not optional. */
  private value({ id, type, symbols, fields, hasAlternative }: Field, number: number): unknown {
    const [text, record] = [number === 0 ? '' : `${number}`, this.record(fields)]
    return {
      int: number,
      long: number,
      double: number,
      string: text,
      bytes: this.hasDefaults ? Buffer.from(text) : text,
      enum: symbols[Math.min(number, 1)],
      record: hasAlternative && this.language === 'avro' ? { [`Part${id}`]: record } : record,
      list: number === 0 ? [] : [record],
      map: number === 0 ? {} : { entry: record },
    }[type]
  }

  /** Finds a field that has neither what was written, nor the default of a field that some version lacks. */
  private findWrong(fields: readonly Field[], data: Data, content: readonly number[] = []): Field | undefined {
    return fields.find((field) => {
      const found = data[field.name]
      const isEverywhere = this.shapes.every((_, version) => this.allFields(version).some(({ id }) => id === field.id))
      if (!isEverywhere && this.isDefault(field, found)) return false
      if (field.fields.length === 0) return !isSame(found, this.value(field, content[field.id - 1] ?? field.id))
      const inner = this.innerRecord(field, found as Data | undefined)
      return inner === undefined || inner === null || this.findWrong(field.fields, inner as Data) !== undefined
    })
  }

  private isDefault(field: Field, found: unknown): boolean {
    if (found === undefined || found === null) return field.isOptional || !this.hasDefaults
    // A record that was read before its field became optional has the earlier default.
    return field.type !== 'record' && isSame(found, this.value(field, 0))
  }

  private innerRecord({ id, type, hasAlternative }: Field, found: Data | undefined): unknown {
    if (type !== 'record') return found?.[type === 'list' ? 0 : 'entry']
    return hasAlternative && this.language === 'avro' ? found?.[`Part${id}`] : found
  }
}

function withLongIds({ format, write, read }: Codec, field: string): Codec {
  return {
    format,
    write: (content) => ({ ...write(content), [field]: LONG_IDS + BigInt(content[0] ?? 0) }),
    read(data) {
      const id = Number(BigInt(data[field] as bigint | number) - LONG_IDS)
      return read({ ...data, [field]: write([id])[field] })
    },
  }
}

function isSame(found: unknown, expected: unknown): boolean {
  return !Number.isNaN(found) && isDeepStrictEqual(found instanceof Uint8Array ? Buffer.from(found) : found, expected)
}
