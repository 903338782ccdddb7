import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { Format } from '@millrace/client'
import { schemaRegistry, type SchemaRegistry } from '@millrace/registry'
import { Ajv } from 'ajv'
import avsc from 'avsc'
import protobuf from 'protobufjs'
import type { Case, Peer, Run, Suite } from './case.ts'
import { AVRO, cycle, JSON_SCHEMA, type Order, orders, PROTOBUF, SAMPLES } from './orders.ts'
import { type Site, write } from './site.ts'

export interface Codec {
  encode(value: unknown): Uint8Array
  decode(bytes: Uint8Array): unknown
}

export interface Language {
  readonly name: string
  readonly format: (registry: SchemaRegistry) => Format<unknown>
  readonly peerName: string
  readonly peer: Codec
}

const avroType = avsc.Type.forSchema(AVRO as avsc.Schema)
const protobufType = protobuf.parse(PROTOBUF).root.lookupType('Order')
const isOrder = new Ajv().compile(JSON_SCHEMA)

function validated(value: unknown): unknown {
  if (!isOrder(value)) throw new Error('the order does not match its schema')
  return value
}

export const AVRO_LANGUAGE: Language = {
  name: 'Avro',
  format: (registry) => registry.avro({ schema: AVRO }),
  peerName: 'avsc',
  peer: { encode: (value) => avroType.toBuffer(value), decode: (bytes) => avroType.fromBuffer(bytes as Buffer) },
}
const PROTOBUF_LANGUAGE: Language = {
  name: 'Protobuf',
  format: (registry) => registry.protobuf({ schema: PROTOBUF }),
  peerName: 'protobufjs',
  peer: {
    encode: (value) => protobufType.encode(protobufType.fromObject(value as object)).finish(),
    decode: (bytes) => protobufType.toObject(protobufType.decode(bytes), { longs: Number, defaults: true }),
  },
}
const JSON_LANGUAGE: Language = {
  name: 'JSON Schema',
  format: (registry) => registry.json({ schema: JSON_SCHEMA }),
  peerName: 'JSON and Ajv',
  peer: {
    encode: (value) => Buffer.from(JSON.stringify(validated(value))),
    decode: (bytes) => validated(JSON.parse((bytes as Buffer).toString())),
  },
}
const LANGUAGES = [AVRO_LANGUAGE, PROTOBUF_LANGUAGE, JSON_LANGUAGE]

/** Orders with numbers that a double may not hold, or with text that looks like one. */
const LONG_NUMBERS: Readonly<Record<string, (order: Order) => Order>> = {
  'a computed double': (order) => ({ ...order, total: order.total * Math.PI }),
  'a 16-digit string': (order) => ({ ...order, note: `card 411111${order.id}` }),
  'a 64-bit ID': (order) => ({ ...order, id: 2 ** 60 + 256 * order.id }),
}

/** Registers the schema for a topic, and returns the serializer as an application has it after its first record. */
export async function openCodec(site: Site, language: Language, topic: string): Promise<Codec> {
  const [format, context] = [language.format(schemaRegistry({ url: site.registry })), { topic, part: 'value' } as const]
  const [sample] = orders(1)
  await format.prepareEncode?.(sample, context)
  await format.prepareDecode?.(format.encode(sample, context), context)
  return { encode: (value) => format.encode(value, context), decode: (bytes) => format.decode(bytes, context) }
}

type Open = (site: Site) => Promise<Codec> | Codec

function encoding(open: Open): Run {
  return async ({ site, n, timed }) => {
    const [codec, values] = [await open(site), cycle(n, orders(SAMPLES))]
    return timed(() => values.filter((value) => codec.encode(value).length > 50).length)
  }
}

function decoding(open: Open, change = (order: Order): Order => order): Run {
  return async ({ site, n, timed }) => {
    const codec = await open(site)
    const inputs = cycle(
      n,
      orders(SAMPLES).map((order) => codec.encode(change(order))),
    )
    return timed(() => inputs.filter((bytes) => (codec.decode(bytes) as Order).items.length > 0).length)
  }
}

function serializerCase(name: string, language: Language, run: (open: Open) => Run): Case {
  const own: Open = (site) => site.shared(language.name, () => openCodec(site, language, site.name()))
  const peer = { name: language.peerName, run: run(() => language.peer) }
  return { name, via: 'library', items: 10_000, run: run(own), peer }
}

function validationCase(language: Language): Case {
  const produce =
    (configs: Readonly<Record<string, string>>): Run =>
    async ({ site, n, timed }) => {
      const topic = await site.topic([], { configs })
      const codec = await openCodec(site, language, topic)
      const records = cycle(
        n,
        orders(SAMPLES).map((order) => ({ value: codec.encode(order) })),
      )
      await timed(() => write(site.client, topic, records))
      return site.end(topic)
    }
  const run = produce({ 'confluent.value.schema.validation': 'true', 'schema.validation.level': 'payload' })
  const unchecked: Run = async (trial) => Math.min(await produce({})(trial), await decoding(() => language.peer)(trial))
  return {
    name: `schema validation, ${language.name}`,
    via: 'library',
    items: 4_000,
    run,
    peer: { name: `a topic without it, and ${language.peerName}`, run: unchecked },
  }
}

/** Posts a schema that differs from all others, and that is compatible with them. Resolves with its ID. */
async function register(url: string, subject: string, field: string): Promise<unknown> {
  const { fields } = AVRO as { fields: object[] }
  const schema = JSON.stringify({ ...AVRO, fields: [...fields, { name: field, type: 'int', default: 0 }] })
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(`${url}/subjects/${subject}/versions`, {
    method: 'POST',
    headers,
    body: JSON.stringify({ schema }),
  })
  if (!response.ok) throw new Error(await response.text())
  return ((await response.json()) as { id: unknown }).id
}

function registering(
  subjectOf: (first: string, site: Site) => string,
  urlOf = async (site: Site) => site.registry,
): Run {
  return async ({ site, n, timed }) => {
    const [first, url, ids] = [site.name(), await urlOf(site), new Set()]
    await timed(async () => {
      for (let at = 0; at < n; at++) ids.add(await register(url, subjectOf(first, site), site.name()))
    })
    return ids.size
  }
}

/** Starts an HTTP server that parses each schema with avsc, and stores it in a topic. */
async function startBareRegistry(site: Site): Promise<string> {
  const [topic, producer] = [site.name(), site.client.producer()]
  await site.client.admin.createTopic({ name: topic, partitions: 1 })
  const store = async (body: unknown): Promise<string> => {
    const { schema } = body as { schema: string }
    avsc.Type.forSchema(JSON.parse(schema) as avsc.Schema)
    return JSON.stringify({ id: (await producer.send({ topic, value: schema })).offset })
  }
  const server = createServer(
    (request, response) =>
      void json(request)
        .then(store)
        .then((body) => response.end(body)),
  )
  await once(site.stack.use(server).listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const BARE_REGISTRY: Peer = {
  name: 'node:http, avsc and a send',
  run: registering(
    (first) => first,
    (site) => site.shared('bare registry', () => startBareRegistry(site)),
  ),
}

export const SCHEMAS: Suite = {
  cases: [
    ...LANGUAGES.flatMap((language) => [
      serializerCase(`encode ${language.name}`, language, encoding),
      serializerCase(`decode ${language.name}`, language, decoding),
    ]),
    ...Object.entries(LONG_NUMBERS).map(([shape, change]) =>
      serializerCase(`decode JSON Schema with ${shape}`, JSON_LANGUAGE, (open) => decoding(open, change)),
    ),
    ...LANGUAGES.map(validationCase),
    {
      name: 'registry, new subjects',
      via: 'HTTP',
      items: 30,
      run: registering((_, site) => site.name()),
      peer: BARE_REGISTRY,
    },
    {
      name: 'registry, versions of one subject',
      via: 'HTTP',
      items: 30,
      run: registering((first) => first),
      peer: BARE_REGISTRY,
    },
  ],
}
