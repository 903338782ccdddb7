import { assert } from '@millrace/base'
import { DecodeError } from './errors.ts'
import { layoutCodec } from './struct-code.ts'
import type { AbsentField, BoundField, Layout, Value } from './struct-code.ts'
import { tagSection } from './tags.ts'
import type { TaggedField } from './tags.ts'
import type { Binding, Codec, Field, FieldMap, StructOf, Type } from './type.ts'

/**
 * Declares a struct, with its fields in wire order. In flexible versions, the tagged fields are written after all other
 * fields, sorted by tag.
 */
export function struct<const F extends FieldMap>(fields: F): Type<StructOf<F>> {
  checkFields(fields)
  const plain = {
    kind: 'struct' as const,
    nullableSince: null,
    element: null,
    fields,
    bind: (binding: Binding) => structCodec(fields, binding) as Codec<StructOf<F>>,
    withNull: (since: number): Type<StructOf<F> | null> =>
      Object.freeze({
        kind: 'struct' as const,
        nullableSince: since,
        element: null,
        fields,
        bind(binding: Binding) {
          const codec = structCodec(fields, binding) as Codec<StructOf<F>>
          return binding.version < since ? (codec as Codec<StructOf<F> | null>) : nullStruct(codec, binding.tagged)
        },
      }),
  }
  return Object.freeze(plain)
}

/** A struct or null. */
export function nullableStruct<const F extends FieldMap>(fields: F): Type<StructOf<F> | null> {
  const type = struct(fields) as Type<StructOf<F>> & { withNull(since: number): Type<StructOf<F> | null> }
  return type.withNull(0)
}

export function structCodec(fields: FieldMap, binding: Binding): Codec<Value> {
  const layout = buildLayout(fields, binding)
  const minBytes = layout.present.reduce((sum, { codec }) => sum + codec.minBytes, binding.flexible ? 1 : 0)
  return layoutCodec(layout, minBytes)
}

/**
 * Builds the layout of one version of a struct. Flexible versions always get a tag section, even without tagged fields.
 */
export function buildLayout(fields: FieldMap, binding: Binding): Layout {
  const inner = { version: binding.version, flexible: binding.flexible, tagged: false }
  const present: BoundField[] = []
  const absent: AbsentField[] = []
  const tags: TaggedField[] = []
  const blank: Value = {}
  for (const [name, declared] of Object.entries(fields)) {
    const field = declared.kind === 'field' ? declared : null
    const type = field === null ? (declared as Type<unknown>) : field.type
    blank[name] = field === null ? null : field.fallback
    if (field !== null && !inVersion(field, binding.version)) {
      if (!field.ignorable) absent.push({ name, fallback: field.fallback })
    } else if (field === null || field.tag === null) present.push({ name, codec: type.bind(inner) })
    else tags.push(taggedField(name, field, binding))
  }
  return { blank, present, absent, tags, section: binding.flexible ? tagSection(tags) : null }
}

function inVersion(field: Field<unknown>, version: number): boolean {
  return version >= field.min && version <= field.max
}

function taggedField(name: string, field: Field<unknown>, { version, flexible }: Binding): TaggedField {
  assert(flexible, `the tagged field ${name} exists in version ${version}, which is not flexible`)
  const codec = field.type.bind({ version, flexible, tagged: true })
  return { name, tag: field.tag as number, codec, fallback: field.fallback }
}

function nullStruct<T>(codec: Codec<T>, tagged: boolean): Codec<T | null> {
  return {
    minBytes: 1,
    read(reader) {
      const mark = tagged ? reader.uvarint() : reader.int8()
      if (mark === 1) return codec.read(reader)
      if (mark === (tagged ? 0 : -1)) return null
      throw new DecodeError(`invalid marker ${mark} of a nullable struct`)
    },
    write(writer, value) {
      if (value !== null) {
        writer.int8(1)
        codec.write(writer, value)
      } else writer.int8(tagged ? 0 : -1)
    },
  }
}

function checkFields(fields: FieldMap): void {
  const tags = new Set<number>()
  for (const [name, declared] of Object.entries(fields)) {
    // JavaScript orders integer keys first, which would change the field order.
    assert(!/^\d/.test(name), `the field name ${name} begins with a digit`)
    if (declared.kind !== 'field' || declared.tag === null) continue
    assert(!tags.has(declared.tag), `tag ${declared.tag} is used twice`)
    tags.add(declared.tag)
  }
}
