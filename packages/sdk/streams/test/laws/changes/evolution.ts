// Proposes changes of a schema. The proposals ignore the rules of compatibility, because the registry decides on them.
// They only keep the meaning of the data: a field is not renamed in a way that reads as a removal and an addition.
import type { Random } from '../../model/random.ts'
import { type Field, type Language, SCALARS, type Shape, TYPES } from './languages.ts'

/** The fields with IDs up to this one hold what the application computes with, so they are never removed. */
export const LAST_ESSENTIAL = 3

export class Evolution {
  private readonly random: Random
  private readonly language: Language
  private readonly isKey: boolean
  private lastId = LAST_ESSENTIAL
  private lastName = 0
  private readonly removedNames: string[] = []

  constructor(random: Random, language: Language, part: 'key' | 'value') {
    this.random = random
    this.language = language
    this.isKey = part === 'key'
  }

  first(name: string, essential: readonly string[]): Shape {
    const { random, language, isKey } = this
    const types = language === 'text' ? (['string'] as const) : (['int', 'int', 'string'] as const)
    const fields = essential.map((field, at) => ({ ...plainField(at + 1, field), type: random.pick(types) }))
    const others = Array.from({ length: isKey ? 0 : random.int(0, 3) }, () => this.newField())
    return { name, aliases: [], remark: 'first', isClosed: random.chance(0.6), fields: [...fields, ...others] }
  }

  /** Changes a shape in place, and says how. Returns null if the drawn change does not apply. */
  change(shape: Shape): string | null {
    const { random } = this
    const fields = random.chance(0.6) ? shape.fields : random.pick(levelsOf(shape.fields))
    const field = random.pick(fields)
    return random.pick([
      () => this.add(fields),
      () => this.remove(fields, field),
      () => this.rename(fields, field),
      () => this.rename(fields, field),
      () => this.retype(field),
      () => this.widen(field),
      () => this.restate(shape),
      () =>
        `the fields are reordered as ${fields
          .reverse()
          .map(({ name }) => name)
          .join(', ')}`,
    ])()
  }

  private add(fields: Field[]): string {
    const field = this.newField()
    // Protobuf identifies fields by number, so a new field may take the name of a removed one.
    const name = this.language === 'protobuf' ? this.removedNames.pop() : undefined
    if (name !== undefined && fields.every((other) => other.name !== name)) field.name = name
    fields.splice(this.random.int(0, fields.length), 0, field)
    return `the ${field.type} ${field.name} is added`
  }

  private remove(fields: Field[], field: Field): string | null {
    if (field.id <= LAST_ESSENTIAL || fields.length === 1) return null
    fields.splice(fields.indexOf(field), 1)
    this.removedNames.push(field.name)
    return `${field.name} is removed`
  }

  private rename(fields: Field[], field: Field): string | null {
    const { language, random } = this
    if (language !== 'avro' && language !== 'protobuf') return null
    const [before, other] = [field.name, random.pick(fields)]
    if (language === 'protobuf' && other !== field && random.chance(0.3)) {
      ;[field.name, other.name] = [other.name, before]
      return `${before} and ${field.name} swap their names`
    }
    field.aliases.push(before)
    field.name = `renamed${++this.lastName}`
    return `${before} is renamed to ${field.name}`
  }

  private retype(field: Field): string | null {
    const { language, random } = this
    const [before, type] = [field.type, random.pick(SCALARS)]
    if (language === 'json' || language === 'text' || !isScalar(field)) return null
    field.type = type
    return `${field.name} changes from ${before} to ${type}`
  }

  private widen(field: Field): string | null {
    const { language, random } = this
    if (field.type === 'enum' && language === 'protobuf' && random.chance(0.5)) {
      field.symbols = field.symbols.map((symbol) => `${symbol}X`)
      return `the symbols of ${field.name} are renamed`
    }
    if (field.type === 'enum')
      return `${field.name} gets symbol ${field.symbols.push(`S${field.id}N${++this.lastName}`)}`
    if (field.type === 'record') {
      field.hasAlternative = true
      return `${field.name} gets an alternative`
    }
    // In a key, an absent field and a field with its default would be different keys.
    if (!isScalar(field) || (this.isKey && field.id > LAST_ESSENTIAL)) return null
    field.isOptional = true
    return `${field.name} becomes optional`
  }

  private restate(shape: Shape): string {
    const { language, random } = this
    if (language === 'json-schema' && random.chance(0.5)) {
      shape.isClosed = !shape.isClosed
      return `other properties are ${shape.isClosed ? 'forbidden' : 'allowed'}`
    }
    if (language === 'avro' && random.chance(0.5)) {
      shape.aliases.push(shape.name)
      shape.name = `Renamed${++this.lastName}`
      return `the record is renamed to ${shape.name}`
    }
    shape.remark = `remark${++this.lastName}`
    return 'a remark changes'
  }

  private newField(depth = 0): Field {
    const { random, language, isKey } = this
    const id = ++this.lastId
    const type = language === 'text' ? 'string' : random.pick(isKey || depth > 1 ? SCALARS : TYPES)
    const isNested = type === 'record' || type === 'list' || type === 'map'
    return {
      ...plainField(id, `field${id}`),
      type,
      isOptional: type === 'record' || (!isNested && !isKey && random.chance(0.3)),
      hasDefault: random.chance(0.8),
      symbols: [`S${id}A`, `S${id}B`],
      fields: Array.from({ length: isNested ? random.int(1, 2) : 0 }, () => this.newField(depth + 1)),
    }
  }
}

function plainField(id: number, name: string): Field {
  const flags = { isOptional: false, hasDefault: false, hasAlternative: false }
  return { id, name, aliases: [], type: 'int', symbols: [], fields: [], ...flags }
}

function isScalar({ type }: Field): boolean {
  return SCALARS.some((scalar) => scalar === type)
}

/** Returns these fields and those of each nested record. */
export function levelsOf(fields: Field[]): Field[][] {
  return fields.length === 0 ? [] : [fields, ...fields.flatMap((field) => levelsOf(field.fields))]
}
