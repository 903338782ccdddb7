// Checks that topics with schema validation refuse no record of Confluent's serializers or Millrace's, while each
// record has a new schema version and nodes are killed. Bad records must be refused meanwhile, with every codec.
// Takes five minutes, plus the installation on the first run. Needs python3, and Java with Maven.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient, KafkaError, type Producer } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { createRegistries, ready } from '../../faults/registries/registries.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../harness/cluster/local-cluster.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { compiledTypes, type FormatName, type Request, Serializers, SPECS } from '../serializers/programs.ts'

const USAGE = `npm run e2e -- validation [--versions N] [--kill-every SECONDS]

The serializers register N schema versions in all (default 1000), and each record is sent as soon as it is serialized.
The Java serializer is Flink's, which contains Confluent's registry client.`
const options = program(USAGE, { versions: '1000', 'kill-every': '15' })
const { say } = options

const WRITERS = ['python', 'java (Flink)', 'millrace']
const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const LEVELS = ['id', 'payload'] as const
const PARTITIONS = 3
const ATTEMPTS = 30

/** The records of one serializer in one format, which go to their own topic. */
interface Stream {
  readonly serializers: Serializers
  readonly format: FormatName
  readonly level: (typeof LEVELS)[number]
  readonly topic: string
  readonly acknowledged: string[]
  refusedBad: number
}

type Send = (value: Buffer) => Promise<unknown>

const problems: string[] = []

/** Returns a request whose schema differs from those of all other versions. */
function requestFor({ format, topic }: Stream, version: number): Request {
  const doc = `version ${version} of ${topic}`
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'name', type: ['null', 'string'], default: null },
  ]
  const schema =
    format === 'avro'
      ? { type: 'record', name: 'Order', doc, fields }
      : { title: 'Order', description: doc, type: 'object', properties: { id: { type: 'integer' } } }
  return { format, topic, schema: JSON.stringify(schema), value: { id: version, name: 'Ada' } }
}

/** Serializes a record. The registry can be unavailable while the leader of its topic is down. */
async function serialize(stream: Stream, version: number): Promise<Buffer> {
  for (let attempt = 1; ; attempt++) {
    const { record, error } = await stream.serializers.ask(requestFor(stream, version))
    if (record !== undefined) return Buffer.from(record, 'hex')
    if (attempt === ATTEMPTS) throw new Error(`${stream.serializers.name} cannot serialize: ${error}`)
    await sleep(1000)
  }
}

/** Sends a bad record and a good one, which usually share a batch. */
async function sendPair(stream: Stream, send: Send, [bad, good]: readonly [Buffer, Buffer]): Promise<void> {
  const [ofBad, ofGood] = await Promise.allSettled([send(bad), send(good)])
  if (ofGood.status === 'fulfilled') stream.acknowledged.push(good.toString('hex'))
  else problems.push(`${stream.topic}: the record ${good.toString('hex')} has failed: ${String(ofGood.reason)}`)
  const error: unknown = ofBad.status === 'rejected' ? ofBad.reason : 'it was stored'
  if (error instanceof KafkaError && error.codeName === 'INVALID_RECORD') stream.refusedBad++
  else problems.push(`${stream.topic}: the bad record ${bad.toString('hex')} was not refused: ${String(error)}`)
}

async function write(stream: Stream, producers: readonly Producer[], versions: number, foreign: Buffer): Promise<void> {
  const { topic, level } = stream
  const sending: Promise<void>[] = []
  for (let version = 0; version < versions; version++) {
    const producer = producers[version % producers.length] as Producer
    const send: Send = (value) => producer.send({ topic, value, partition: version % PARTITIONS })
    const value = await serialize(stream, version)
    const kinds = [Buffer.from('{"id":7}'), foreign, ...(level === 'payload' ? [value.subarray(0, -1)] : [])]
    const bad = kinds[Math.floor(version / producers.length) % kinds.length] as Buffer
    sending.push(sendPair(stream, send, [bad, value]))
  }
  await Promise.all(sending)
  say(`${topic} is written`)
}

async function killNodes(cluster: Cluster, signal: AbortSignal): Promise<number> {
  for (let kills = 0; ; kills++) {
    await sleep(1000 * options.whole('kill-every', 1), null, { signal }).catch(() => null)
    if (signal.aborted) return kills
    await cluster.node(1 + (kills % cluster.nodes.length)).kill('SIGKILL')
    await sleep(3000)
    await cluster.startAll()
  }
}

/** Returns the number of schema IDs in the topic, after checking that it has each acknowledged record exactly once. */
async function verify(client: Client, { topic, acknowledged }: Stream): Promise<number> {
  const stored: string[] = []
  for await (const { value } of client.consumer({ assign: [{ topic }], until: 'end' }))
    stored.push(Buffer.from(value ?? []).toString('hex'))
  if (stored.toSorted().join() !== acknowledged.toSorted().join())
    problems.push(`${topic} has ${stored.length} records, which differ from the ${acknowledged.length} acknowledged`)
  return new Set(stored.map((hex) => hex.slice(0, 10))).size
}

function streamsOf(serializers: Serializers): readonly Stream[] {
  // Protobuf is left out, because the serializers would need a compiled type for each version.
  const formats = serializers.formats.filter((format) => format !== 'protobuf')
  return formats.flatMap((format) =>
    LEVELS.map((level) => {
      const topic = `${serializers.name.replace(/ .*/, '')}-${format}-${level}`
      return { serializers, format, level, topic, acknowledged: [], refusedBad: 0 }
    }),
  )
}

async function run(cluster: Cluster, url: string, all: readonly Serializers[]): Promise<void> {
  await using client = createClient({ bootstrap: cluster.bootstrap })
  const streams = all.flatMap(streamsOf)
  await client.admin.createTopics(
    streams.map(({ topic: name, level }) => {
      const configs = { 'confluent.value.schema.validation': 'true', 'schema.validation.level': level }
      return { name, partitions: PARTITIONS, replicationFactor: 3, configs }
    }),
  )
  const [format, context] = [
    schemaRegistry({ url }).avro({ schema: '"long"' }),
    { topic: 'other', part: 'value' } as const,
  ]
  await format.prepareEncode?.(7, context)
  const foreign = Buffer.from(format.encode(7, context))
  const producers = CODECS.map((compression) => client.producer({ compression }))
  const versions = Math.ceil(options.whole('versions', 1) / streams.length)
  const done = new AbortController()
  const killing = killNodes(cluster, done.signal)
  const writing = all.map(async (serializers) => {
    for (const stream of streams)
      if (stream.serializers === serializers) await write(stream, producers, versions, foreign)
  })
  await Promise.all(writing).finally(() => done.abort())
  const kills = await killing
  if (kills === 0) problems.push('no node was killed; lower --kill-every')
  const rows: string[][] = []
  for (const stream of streams) {
    const ids = await verify(client, stream)
    if (ids !== versions) problems.push(`${stream.topic} has ${ids} schema versions instead of ${versions}`)
    rows.push([stream.topic, ...[ids, stream.acknowledged.length, stream.refusedBad].map(String)])
  }
  say(`${markdownTable(['Topic', 'Versions', 'Stored', 'Bad and refused'], rows)}\n${kills} nodes were killed.`)
}

async function main(): Promise<boolean> {
  const commands = []
  for (const spec of SPECS) if (WRITERS.includes(spec.name)) commands.push({ spec, command: await spec.install() })
  const cluster = await startCluster(3, FEW_INTERNAL_PARTITIONS)
  const registries = await createRegistries(1, cluster)
  const all: Serializers[] = []
  const clean = async (): Promise<void> => {
    for (const serializers of all) serializers.stop()
    for (const { process } of registries) await process.stop()
    await cluster.close()
  }
  cleanAtSignal(clean)
  try {
    for (const { process } of registries) process.start()
    await Promise.all(registries.map(ready))
    const [url, types] = [registries[0]?.url ?? '', await compiledTypes(cluster.directory)]
    for (const { spec, command } of commands) all.push(new Serializers(spec, [...command, url, types]))
    await run(cluster, url, all)
  } finally {
    await clean()
  }
  for (const problem of problems) say(problem)
  return problems.length === 0
}

await exitWith(main())
