import { isUtf8 } from 'node:buffer'
import { errorMessage, parseExactJson, partitionName } from '@millrace/base'
import { type Format, partitionOfKey, type ProducerRecord } from '@millrace/client'
import type { TestCluster } from '../test-cluster.ts'
import { encode, type TestRecord } from '../test-topics.ts'
import { type CheckSettings, invalid } from './options.ts'
import type { RawRecord } from './requests.ts'
import type { Result } from './results.ts'

export interface InputRecord extends TestRecord {
  readonly topic: string
  readonly partition: number
  /** The key as JSON, as it appears in results, or null if there is none. */
  readonly keyText: string | null
}

/** The input is written in three phases: before, during and after the fault. */
const PHASES = 3

/**
 * Divides the input into phases, preserving the order within each key. Every partition gets a record in the first
 * phase, so that the service has committed an offset there before the fault. A key with enough records appears in every
 * phase, which tests that the service's state for that key survives the fault.
 */
export function splitPhases(records: readonly InputRecord[]): readonly (readonly InputRecord[])[] {
  const phases = new Map<InputRecord, number>()
  for (const partition of Map.groupBy(records, partitionName).values()) {
    const byKey = Map.groupBy(partition, ({ keyText }) => keyText)
    const sequences = Map.groupBy(partition, ({ keyText }) =>
      (byKey.get(keyText)?.length ?? 0) < PHASES ? null : keyText,
    )
    for (const sequence of sequences.values())
      sequence.forEach((record, at) => phases.set(record, Math.floor((at * PHASES) / sequence.length)))
  }
  return Array.from({ length: PHASES }, (_, phase) => records.filter((record) => phases.get(record) === phase))
}

/** Writes and reads the topics of a service, with the schemas of the registry if there is one. */
export class ServiceTopics {
  private readonly cluster: TestCluster
  private readonly settings: CheckSettings
  private schemas: { readonly format: Format<string>; readonly subjects: readonly string[] } | null = null

  constructor(cluster: TestCluster, settings: CheckSettings) {
    this.cluster = cluster
    this.settings = settings
  }

  /** Creates the missing topics and fills the lookup tables. Returns the encoded input, which is not written yet. */
  async prepare(timestamp: number): Promise<readonly InputRecord[]> {
    const { cluster } = this
    const { inputs, outputs, topics, partitions } = this.settings
    if (cluster.registry !== '') {
      const registry = (await import('@millrace/registry')).schemaRegistry({ url: cluster.registry })
      this.schemas = { format: registry.jsonText(), subjects: await registry.admin.subjects() }
    }
    const input: (readonly InputRecord[])[] = []
    for (const name of new Set([...Object.keys(inputs), ...outputs, ...Object.keys(topics)])) {
      const { records = [], ...topic } = topics[name] ?? {}
      if (!cluster.node(1).controller?.image.topicByName(name))
        await cluster.client.admin.createTopic({ name, partitions, ...topic, replicationFactor: 1 })
      await this.write(await this.encodeAll(name, records, timestamp))
      input.push(await this.encodeAll(name, inputs[name] ?? [], timestamp))
    }
    return input.flat()
  }

  async write(records: readonly InputRecord[]): Promise<void> {
    for (const [topic, some] of Map.groupBy(records, (record) => record.topic))
      await this.cluster.send(
        topic,
        some.map(({ keyText: _keyText, ...record }) => record),
      )
  }

  async writeAborted(records: readonly InputRecord[]): Promise<void> {
    await using producer = this.cluster.client.producer({ transactionalId: 'millrace-service-check' })
    const abort = new Error('the scenario aborts this transaction')
    try {
      await producer.transaction(async (transaction) => {
        await transaction.sendAll(records.map(({ keyText: _keyText, ...record }) => record as ProducerRecord))
        throw abort
      })
    } catch (error) {
      if (error !== abort) throw error
    }
  }

  /** Reads the committed records of these topics, except the outputs and those that do not exist. */
  readOthers(topics: readonly string[]): Promise<readonly Result[]> {
    const image = this.cluster.node(1).controller?.image
    return this.read(
      [...new Set(topics)].filter((name) => !this.settings.outputs.includes(name) && image?.topicByName(name)),
    )
  }

  /** Reads the committed records of the output topics, or of the given topics. */
  async read(topics = this.settings.outputs): Promise<readonly Result[]> {
    const assign = topics.map((topic) => ({ topic }))
    const results: Result[] = []
    if (assign.length > 0)
      for await (const record of this.cluster.client.consumer({ assign, until: 'end', maxWaitMs: 10 }))
        results.push(await this.decode(record))
    return results
  }

  async decode({ topic, key, value, headers }: RawRecord): Promise<Result> {
    const named = [...Map.groupBy(headers, (header) => header.key)].map(([name, all]) => {
      const values = all.map((header) => plainValue(header.value))
      return [name, values.length === 1 ? values[0] : values] as const
    })
    const fields = {
      key: await this.decodePart(topic, 'key', key),
      value: await this.decodePart(topic, 'value', value),
      headers: Object.fromEntries(named),
    }
    return { topic, fields }
  }

  private async decodePart(topic: string, part: 'key' | 'value', bytes: Uint8Array | null): Promise<unknown> {
    if (this.schemas === null || bytes?.[0] !== 0) return plainValue(bytes)
    try {
      await this.schemas.format.prepareDecode?.(bytes, { topic, part })
      return parseExactJson(this.schemas.format.decode(bytes, { topic, part }))
    } catch {
      // The value could not be decoded with a schema, so use it as it is. Other binary data, such as a number, can also
      // begin with the schema registry's magic byte.
      return plainValue(bytes)
    }
  }

  private async encodeAll(
    topic: string,
    records: readonly TestRecord[],
    timestamp: number,
  ): Promise<readonly InputRecord[]> {
    const count = (await this.cluster.client.admin.describeTopic(topic)).partitions.length
    const encoded: InputRecord[] = []
    for (const [at, record] of records.entries())
      try {
        const key = await this.encodePart(topic, 'key', record.key ?? null)
        const value = await this.encodePart(topic, 'value', record.value)
        const { partition = key === null ? at % count : partitionOfKey(key, count) } = record
        if (partition >= count) throw new RangeError(`the topic has no partition ${partition}`)
        const keyText = key === null ? null : JSON.stringify(await this.decodePart(topic, 'key', key))
        encoded.push({ timestamp, ...record, topic, partition, key, value, keyText })
      } catch (error) {
        throw invalid(
          `Record ${at + 1} for topic ${topic} cannot be written: ${errorMessage(error)}`,
          'Correct the input.',
        )
      }
    return encoded
  }

  private async encodePart(topic: string, part: 'key' | 'value', given: unknown): Promise<Uint8Array | null> {
    const data = encode(given, `the ${part}`)
    if (typeof data !== 'string') return data
    if (this.schemas?.subjects.includes(`${topic}-${part}`) !== true) return Buffer.from(data)
    const json = parseExactJson(data) === undefined ? JSON.stringify(data) : data
    await this.schemas.format.prepareEncode?.(json, { topic, part })
    return this.schemas.format.encode(json, { topic, part })
  }
}

function plainValue(bytes: Uint8Array | null): unknown {
  if (bytes === null) return null
  const buffer = Buffer.from(bytes)
  return isUtf8(buffer)
    ? (parseExactJson(buffer.toString()) ?? buffer.toString())
    : `base64:${buffer.toString('base64')}`
}
