// Tests recursive records from other producers. Connect schemas cannot be recursive, so each recursive part must arrive
// intact as a JSON string.
import { schemaRegistry } from '@millrace/registry'
import type { Registry } from '@millrace/registry-server'
import avsc from 'avsc'
import protobuf from 'protobufjs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Data } from '../../src/record.ts'
import { startTestRegistry } from '../converters/test-registry.ts'
import { CONVERTERS, createConverter, roundTrip } from './converters.ts'
import { RandomData, seeds } from './random-data.ts'

let registry: Registry
beforeAll(async () => {
  registry = await startTestRegistry()
})
afterAll(() => registry.close())

/** A field that refers to the type with the index `to`. */
interface Link {
  readonly name: string
  readonly kind: 'one' | 'list' | 'map'
  readonly to: number
}

/**
 * A recursive schema as an adjacency list: element `n` has the links from type `n`. Type 0 is the root, and every type
 * also has a `leaf` field.
 */
type Graph = readonly (readonly Link[])[]

function randomGraph(random: RandomData): Graph {
  const length = random.draw(1, 3)
  return Array.from({ length }, (_, at) =>
    [(at + 1) % length, random.draw(0, length - 1)].map((to, index) => ({
      name: `link_${index}`,
      kind: random.pick(['one', 'list', 'map'] as const),
      to,
    })),
  )
}

function randomTree(random: RandomData, graph: Graph, leaves: readonly number[]): object {
  const node = (at: number, depth: number): object => {
    const links = graph[at]!.map(({ name, kind, to }) => {
      const list = Array.from({ length: depth === 0 ? 0 : random.draw(1, 2) }, () => node(to, depth - 1))
      const map = Object.fromEntries(list.map((child, index) => [`key${index}`, child]))
      return [name, { one: list[0] ?? null, list, map }[kind]] as const
    })
    return { leaf: random.pick(leaves), ...Object.fromEntries(links) }
  }
  return node(0, graph.length + 1)
}

function avro(graph: Graph, tree: object) {
  const declared = new Set<number>()
  const record = (at: number): unknown => {
    if (declared.has(at)) return `T${at}`
    declared.add(at)
    const links = graph[at]!.map(({ name, kind, to }) => {
      const type = record(to)
      const kinds = { one: ['null', type], list: { type: 'array', items: type }, map: { type: 'map', values: type } }
      return { name, type: kinds[kind] }
    })
    return { type: 'record', name: `shop.T${at}`, fields: [{ name: 'leaf', type: 'double' }, ...links] }
  }
  const schema = record(0) as avsc.Schema
  return { schema: JSON.stringify(schema), body: avsc.Type.forSchema(schema).toBuffer(tree) }
}

function proto(graph: Graph, tree: object) {
  const field = ({ name, kind, to }: Link, at: number): string =>
    `${{ one: `T${to}`, list: `repeated T${to}`, map: `map<string, T${to}>` }[kind]} ${name} = ${at + 2};`
  const messages = graph.map((links, at) => `message T${at} { double leaf = 1; ${links.map(field).join(' ')} }`)
  const schema = `syntax = "proto3"; ${messages.join(' ')}`
  const type = protobuf.parse(schema, { keepCase: true }).root.lookupType('T0')
  return { schema, body: Buffer.concat([Buffer.of(0), type.encode(tree).finish()]) }
}

function json(graph: Graph, tree: object) {
  const property = ({ name, kind, to }: Link) => {
    const type = { $ref: `#/definitions/T${to}` }
    const map = { type: 'object', additionalProperties: type }
    return [
      name,
      { one: { oneOf: [{ type: 'null' }, type] }, list: { type: 'array', items: type }, map }[kind],
    ] as const
  }
  const types = graph.map((links, at) => {
    const properties = { leaf: { type: 'number' }, ...Object.fromEntries(links.map(property)) }
    return [`T${at}`, { type: 'object', properties }] as const
  })
  const schema = JSON.stringify({ $ref: '#/definitions/T0', definitions: Object.fromEntries(types) })
  return { schema, body: Buffer.from(JSON.stringify(tree)) }
}

/** Lists every leaf with its path, including leaves inside JSON strings. */
function leafPaths(value: unknown, path = ''): string[] {
  if (path.endsWith('leaf')) return [`${path}=${String(value)}`]
  if (typeof value === 'string') return leafPaths(JSON.parse(value), path)
  const entries = value instanceof Map ? [...(value as Map<string, unknown>)] : Object.entries(value ?? {})
  return entries.flatMap(([name, one]) => leafPaths(one, `${path}/${name}`)).sort()
}

const FINITE = [-1, 0.1 + 0.2, 1e21, Number.MIN_VALUE]
const ALL = [...FINITE, Number.NaN, -Infinity]

describe.each([
  { converter: 'AvroConverter', type: 'AVRO', write: avro, leaves: ALL },
  { converter: 'ProtobufConverter', type: 'PROTOBUF', write: proto, leaves: ALL },
  { converter: 'JsonSchemaConverter', type: 'JSON', write: json, leaves: FINITE },
] as const)('a recursive schema of $converter', ({ converter, type, write, leaves }) => {
  it.each(seeds(3))('passes through every converter: seed %i', async (seed) => {
    const random = new RandomData(seed)
    const graph = randomGraph(random)
    const tree = randomTree(random, graph, leaves)
    const { schema, body } = write(graph, tree)
    const bytes = Buffer.concat([Buffer.alloc(5), body])
    bytes.writeInt32BE(
      await schemaRegistry({ url: registry.url }).admin.register(`${type}-${seed}`, { type, schema }),
      1,
    )
    const data: Data = await createConverter(converter, registry.url).decode('trees', bytes)
    expect(leafPaths(data.value)).toEqual(leafPaths(tree))
    for (const next of CONVERTERS) expect(await roundTrip(next, [data], registry.url)).toHaveLength(1)
  })
})
