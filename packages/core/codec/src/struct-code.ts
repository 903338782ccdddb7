// Reads and writes structs in two ways: interpreted, and with generated code. Both must give the same values, bytes and
// errors.
import { LIMITS } from '@millrace/base'
import { AbsentFieldError, EncodeError, prependPath } from './errors.ts'
import { sameValue } from './fields.ts'
import type { Reader } from './reader.ts'
import { isSet, type TaggedField, type TagSection } from './tags.ts'
import type { Codec } from './type.ts'
import type { Writer } from './writer.ts'

export type Value = Record<string, unknown>

export interface BoundField {
  readonly name: string
  readonly codec: Codec<unknown>
}

export interface AbsentField {
  readonly name: string
  readonly fallback: unknown
}

/** The field layout of one version of a struct. */
export interface Layout {
  /** All fields in the order of their declaration, with their fallbacks. */
  readonly blank: Value
  /** The untagged fields, in wire order. */
  readonly present: readonly BoundField[]
  /** The fields that this version lacks. Encoding fails unless they have their fallback values. */
  readonly absent: readonly AbsentField[]
  readonly tags: readonly TaggedField[]
  /** The codec of the tagged fields, or null if the version is not flexible. */
  readonly section: TagSection | null
}

interface StructCode {
  readonly read: (reader: Reader) => Value
  readonly write: (writer: Writer, value: Value) => void
}

/**
 * Returns a codec that interprets the layout at first, and switches to generated code once the struct is used often.
 */
export function layoutCodec(layout: Layout, minBytes: number): Codec<Value> {
  const loops = interpret(layout)
  let uses = 0
  const code = (): StructCode =>
    ++uses <= LIMITS.interpretedStructUses ? loops : Object.assign(codec, compile(layout) ?? loops)
  const codec: Codec<Value> = {
    minBytes,
    read: (reader) => code().read(reader),
    write: (writer, value) => code().write(writer, value),
  }
  return codec
}

/**
 * Returns a codec that loops over the fields. It is slower than generated code, because all structs share the same
 * loop, so V8 must look up every property by name.
 */
function interpret({ blank, present, absent, section }: Layout): StructCode {
  return {
    read(reader) {
      const value = { ...blank }
      for (const { name, codec } of present)
        try {
          value[name] = codec.read(reader)
        } catch (error) {
          throw prependPath(error, name)
        }
      section?.read(reader, value)
      return value
    },
    write(writer, value) {
      checkStruct(value)
      for (const field of absent) checkAbsent(field, value[field.name])
      for (const { name, codec } of present)
        try {
          codec.write(writer, value[name])
        } catch (error) {
          throw prependPath(error, name)
        }
      section?.write(writer, value)
    },
  }
}

/**
 * Generates functions that access each field by name, so that V8 can optimize them for this struct's shape. Only the
 * quoted field names are inserted into the source. Returns null if the runtime forbids code generation from strings.
 */
function compile(layout: Layout): StructCode | null {
  const scope = { ...layout, located: prependPath, isSet, checkStruct, checkAbsent }
  const source = `'use strict'
    const [${layout.present.map((_, at) => `codec${at}`).join()}] = present.map(({ codec }) => codec)
    return { read(reader) { ${readSource(layout)} }, write(writer, value) { ${writeSource(layout)} } }`
  try {
    // oxlint-disable-next-line typescript/no-implied-eval -- see above.
    const create = new Function(...Object.keys(scope), source) as (...values: unknown[]) => StructCode
    return create(...Object.values(scope))
  } catch (error) {
    // A SyntaxError is a bug in the generated code. Any other error is taken to mean that the runtime forbids code
    // generation.
    if (error instanceof SyntaxError) throw error
    return null
  }
}

function readSource({ blank, present, section }: Layout): string {
  const properties = Object.keys(blank).map((name) => {
    const at = present.findIndex((field) => field.name === name)
    return `${quote(name)}: ${at < 0 ? `blank[${quote(name)}]` : `field${at}`}`
  })
  return `${present.map((_, at) => `let field${at};`).join('')}
    ${forEachField(present, (at) => `field${at} = codec${at}.read(reader)`)}
    const value = { ${properties.join()} }
    ${section === null ? '' : 'section.read(reader, value)'}
    return value`
}

function writeSource({ present, absent, tags, section }: Layout): string {
  const hasTags = tags.map(({ name }, at) => `isSet(tags[${at}], value[${quote(name)}])`).join(' || ') || 'false'
  return `checkStruct(value)
    ${absent.map(({ name }, at) => `checkAbsent(absent[${at}], value[${quote(name)}]);`).join('')}
    ${forEachField(present, (at, name) => `codec${at}.write(writer, value[${name}])`)}
    ${section === null ? '' : `if (${hasTags}) section.write(writer, value); else writer.uint8(0)`}`
}

/** Generates one statement per field, wrapped so that an error reports the field's name. */
function forEachField(fields: readonly BoundField[], statement: (at: number, quotedName: string) => string): string {
  const steps = fields.map(({ name }, at) => `at = ${at}; ${statement(at, quote(name))};`)
  return `let at; try { ${steps.join('')} } catch (error) { throw located(error, present[at].name) }`
}

function quote(name: string): string {
  return JSON.stringify(name)
}

function checkStruct(value: unknown): void {
  if (typeof value !== 'object' || value === null) throw new EncodeError(`${String(value)} is not a struct`)
}

function checkAbsent({ name, fallback }: AbsentField, value: unknown): void {
  if (sameValue(value, fallback)) return
  const reason = 'the field does not exist in this version, but has a value other than its fallback'
  throw prependPath(new AbsentFieldError(reason), name)
}
