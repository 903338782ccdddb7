import type { Draw } from '@millrace/base'
import avsc from 'avsc'
import { expect, test } from 'vitest'
import { avro } from '../../src/languages/avro/avro.ts'
import { eachDrawn } from './drawn.ts'

type Json = string | readonly Json[] | { readonly [key: string]: unknown }

const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'string', 'bytes']
const DEFAULTS: Readonly<Record<string, unknown>> = {
  null: null,
  boolean: true,
  int: 1,
  long: 1,
  float: 1,
  double: 1,
  string: 'a',
  bytes: 'a',
}

/**
 * Generates schemas from a small pool of names, so that two schemas often share types and fields. Only reader schemas
 * have aliases.
 */
class Schemas {
  private readonly draw: Draw
  private readonly isReader: boolean
  private readonly names: Set<string> = new Set()
  private readonly complete: Set<string> = new Set()
  private readonly aliases = ['E', 'F']

  constructor(draw: Draw, isReader: boolean) {
    this.draw = draw
    this.isReader = isReader
  }

  type(depth: number): Json {
    const { draw } = this
    if (depth === 0 || draw.chance(40)) return draw.pick(PRIMITIVES)
    const kind = draw.pick(['record', 'record', 'enum', 'fixed', 'array', 'map', 'union'])
    if (kind === 'array') return { type: 'array', items: this.type(depth - 1) }
    if (kind === 'map') return { type: 'map', values: this.type(depth - 1) }
    if (kind === 'union') return this.union(depth - 1)
    const name = draw.pick(['A', 'B', 'C', ...(this.isReader ? [] : ['E', 'F'])])
    // Avoid recursive types, whose random values would be too large.
    if (this.names.has(name)) return this.complete.has(name) ? name : 'null'
    this.names.add(name)
    const aliases = this.isReader && draw.chance(50) ? { aliases: this.aliases.splice(0, 1) } : {}
    const declared = this.declaration(kind, name, depth)
    this.complete.add(name)
    return { ...declared, ...aliases }
  }

  private declaration(kind: string, name: string, depth: number): object {
    const { draw } = this
    if (kind === 'fixed') return { type: 'fixed', name, size: draw.between(1, 2) }
    if (kind === 'enum') {
      const symbols = ['X', ...draw.subset(['Y', 'Z'], 60)]
      return { type: 'enum', name, symbols, ...(draw.chance(20) ? { default: 'X' } : {}) }
    }
    return { type: 'record', name, fields: this.fields(depth - 1) }
  }

  private fields(depth: number): readonly Json[] {
    return this.draw.subset(['a', 'b', 'c'], 60).map((known) => {
      const name = !this.isReader && this.draw.chance(20) ? `old_${known}` : known
      const type = this.type(depth)
      const value = typeof type === 'string' ? DEFAULTS[type] : undefined
      const hasDefault = value !== undefined && this.draw.chance(50)
      const aliases = this.isReader && this.draw.chance(50) ? { aliases: [`old_${known}`] } : {}
      return { name, type, ...(hasDefault ? { default: value } : {}), ...aliases }
    })
  }

  private union(depth: number): Json {
    const primitives = ['null', ...this.draw.subset(PRIMITIVES.slice(1), 25)]
    if (this.draw.chance(50)) return primitives
    const type = this.type(depth)
    return Array.isArray(type) || primitives.includes(type as string) ? type : [...primitives, type]
  }
}

/** Evolves a schema by removing some fields and changing the types of others. */
function changed(draw: Draw, schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map((part) => changed(draw, part))
  if (typeof schema !== 'object' || schema === null) return schema
  const entries = Object.entries(schema).map(([key, value]) => {
    if (key !== 'fields') return [key, changed(draw, value)]
    const fields = value as readonly { readonly type: unknown; readonly default?: unknown }[]
    // Never remove a field that declares a named type, because other fields may refer to that type.
    const kept = fields.filter(({ type }) => typeof type !== 'string' || draw.chance(90))
    const isFree = (field: (typeof kept)[number]): boolean => typeof field.type === 'string' && !('default' in field)
    return [
      key,
      kept.map((field) =>
        isFree(field) && draw.chance(20) ? { ...field, type: draw.pick(PRIMITIVES) } : changed(draw, field),
      ),
    ]
  })
  return Object.fromEntries(entries)
}

function canBeRead(reader: Json, writer: Json): boolean {
  const target = avsc.Type.forSchema(reader as avsc.Schema, { wrapUnions: true })
  const source = avsc.Type.forSchema(writer as avsc.Schema, { wrapUnions: true })
  const bytes = Array.from({ length: 3 }, () => source.toBuffer(source.random()))
  try {
    const resolver = target.createResolver(source)
    for (const encoded of bytes) target.fromBuffer(encoded, resolver)
    return true
  } catch {
    return false
  }
}

test("schemas are compatible exactly if an Avro library can read the writer's values with the reader's schema", async () => {
  const seen = { true: 0, false: 0 }
  await eachDrawn('avro', 2000, (draw) => {
    const writer = new Schemas(draw, false).type(3)
    const reader = draw.chance(50) ? (changed(draw, writer) as Json) : new Schemas(draw, true).type(3)
    const problems = avro.parse(JSON.stringify(reader), []).problems(avro.parse(JSON.stringify(writer), []))
    const isReadable = canBeRead(reader, writer)
    seen[`${isReadable}`]++
    if (isReadable !== (problems.length === 0))
      throw new Error(`counts as ${isReadable ? 'in' : ''}compatible: ${JSON.stringify({ reader, writer, problems })}`)
  })
  expect(Math.min(seen.true, seen.false)).toBeGreaterThan(200)
})
