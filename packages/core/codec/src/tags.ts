import { DecodeError, prependPath } from './errors.ts'
import { sameValue } from './fields.ts'
import type { Reader } from './reader.ts'
import type { Codec } from './type.ts'
import type { Writer } from './writer.ts'

/** A tagged field in a certain version. */
export interface TaggedField {
  readonly name: string
  readonly tag: number
  readonly codec: Codec<unknown>
  readonly fallback: unknown
}

/** The tagged fields at the end of every struct in a flexible version (KIP-482). */
export interface TagSection {
  read(reader: Reader, into: Record<string, unknown>): void
  write(writer: Writer, value: Record<string, unknown>): void
}

/** The codec of a tag section with these fields. Unknown fields, which newer peers may send, are skipped. */
export function tagSection(fields: readonly TaggedField[]): TagSection {
  return fields.length === 0 ? EMPTY : new KnownTags(fields)
}

const NO_FIELDS: readonly TaggedField[] = []
const EMPTY: TagSection = {
  read: (reader, into) => readTags(reader, NO_FIELDS, into),
  write: (writer) => writer.uint8(0),
}

class KnownTags implements TagSection {
  /** The known fields, sorted by tag. */
  private readonly fields: readonly TaggedField[]

  constructor(fields: readonly TaggedField[]) {
    this.fields = [...fields].sort((a, b) => a.tag - b.tag)
  }

  read(reader: Reader, into: Record<string, unknown>): void {
    readTags(reader, this.fields, into)
  }

  write(writer: Writer, value: Record<string, unknown>): void {
    let count = 0
    for (const field of this.fields) if (isSet(field, value[field.name])) count++
    writer.uvarint(count)
    if (count === 0) return
    for (const field of this.fields) if (isSet(field, value[field.name])) writeTag(writer, field, value[field.name])
  }
}

/** Whether a tagged field must be written, because its value differs from the fallback. */
export function isSet({ fallback }: TaggedField, value: unknown): boolean {
  return value !== undefined && !sameValue(value, fallback)
}

function writeTag(writer: Writer, field: TaggedField, value: unknown): void {
  writer.uvarint(field.tag)
  const mark = writer.beginSized()
  try {
    field.codec.write(writer, value)
  } catch (error) {
    throw prependPath(error, field.name)
  }
  writer.endSized(mark)
}

function readTags(reader: Reader, known: readonly TaggedField[], into: Record<string, unknown>): void {
  const count = reader.uvarint()
  if (count === 0) return
  // Each field needs at least two bytes for tag and size, so a wrong count is detected before the loop.
  reader.expectElements(count, 2)
  let last = -1
  for (let i = 0; i < count; i++) {
    const tag = reader.uvarint()
    if (tag <= last) throw new DecodeError(`tag ${tag} follows tag ${last}`)
    last = tag
    const size = reader.uvarint()
    const field = known.find((candidate) => candidate.tag === tag)
    if (field === undefined) reader.skip(size)
    else readTag(reader, field, size, into)
  }
}

function readTag(reader: Reader, field: TaggedField, size: number, into: Record<string, unknown>): void {
  try {
    const outer = reader.pushLimit(size)
    into[field.name] = field.codec.read(reader)
    reader.popLimit(outer)
  } catch (error) {
    throw prependPath(error, field.name)
  }
}
