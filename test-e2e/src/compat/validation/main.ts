// Checks that topics with schema validation refuse no record of Confluent's serializers or Millrace's, while each
// record has a new schema version and nodes are killed. Bad records must be refused meanwhile, with every codec.
// Takes five minutes, plus the installation on the first run. Needs python3, and Java with Maven.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Mix } from '@millrace/chaos'
import { type Client, KafkaError, type Producer } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { startRegistry } from '../../faults/registries/registries.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { step } from '../../harness/trial/schedules.ts'
import type { Row } from '../../harness/trial/stage.ts'
import { compiledTypes, type FormatName, type Request, Serializers, SPECS } from '../serializers/programs.ts'

const USAGE = `npm run e2e -- validation [--versions N] [--kill-every SECONDS]

The serializers register N schema versions in all (default 1000), and each record is sent as soon as it is serialized.
The Java serializer is Flink's, which contains Confluent's registry client.`
const cli = faultProgram(USAGE, { versions: '1000', 'kill-every': '15' })

const WRITERS = ['python', 'java (Flink)', 'millrace']
const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const LEVELS = ['id', 'payload'] as const
const PARTITIONS = 3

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
function serialize(stream: Stream, version: number): Promise<Buffer> {
  const attempt = async (): Promise<Buffer> => {
    const { record, error } = await stream.serializers.ask(requestFor(stream, version))
    if (record === undefined) throw new Error(error)
    return Buffer.from(record, 'hex')
  }
  return waitFor(`a record of ${stream.serializers.name}`, 90_000, attempt, 1_000)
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
}

/** Checks that a topic has each acknowledged record exactly once, and a schema ID for each version. */
async function verify(client: Client, { topic, acknowledged, refusedBad }: Stream, versions: number): Promise<Row> {
  const stored: string[] = []
  for await (const { value } of client.consumer({ assign: [{ topic }], until: 'end' }))
    stored.push(Buffer.from(value ?? []).toString('hex'))
  if (stored.toSorted().join() !== acknowledged.toSorted().join())
    problems.push(`${topic} has ${stored.length} records, which differ from the ${acknowledged.length} acknowledged`)
  const ids = new Set(stored.map((hex) => hex.slice(0, 10))).size
  if (ids !== versions) problems.push(`${topic} has ${ids} schema versions instead of ${versions}`)
  return { Topic: topic, Versions: ids, Stored: acknowledged.length, 'Bad and refused': refusedBad }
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

await cli.finish(async (stage) => {
  const { cluster, client } = await stage.open(prepareCluster(3, FEW_INTERNAL_PARTITIONS))
  const [url, types] = [await startRegistry(stage), await compiledTypes(cluster.directory)]
  const all: Serializers[] = []
  for (const spec of SPECS.filter(({ name }) => WRITERS.includes(name)))
    all.push(stage.cleanup.adopt(new Serializers(spec, [...(await spec.install()), url, types]), (own) => own.stop()))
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
  const versions = Math.ceil(cli.whole('versions', 1) / streams.length)
  const writers = all.map(async (serializers) => {
    for (const stream of streams)
      if (stream.serializers === serializers) await write(stream, producers, versions, foreign)
  })
  const writing = stage.attempt('write-failed', Promise.all(writers)).then(() => false)
  async function* schedule(): AsyncGenerator<Mix> {
    for (let kills = 0; await Promise.race([writing, sleep(1000 * cli.whole('kill-every', 1), true)]); kills++)
      yield step({ kind: 'kill', nodes: [1 + (kills % 3)], forMs: 3_000 })
  }
  return {
    progress: () => streams.flatMap(({ acknowledged }) => acknowledged).length,
    schedule: schedule(),
    async check() {
      await writing
      stage.table('topics', await Promise.all(streams.map((stream) => verify(client, stream, versions))))
      stage.report({ 'wrong-validation': problems })
      return {}
    },
  }
})
