import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Client } from '@millrace/client'
import { encodeBatch, type NewRecord } from '@millrace/records'
import type { MemoryLogger } from '@millrace/runtime'
import { createTestCluster, type TestCluster, type TestClusterOptions, type TestLogin } from '@millrace/testing'
import { onTestFinished } from 'vitest'

/** Starts a cluster whose internal topics have two partitions. The default of 50 would dominate the test's run time. */
export function smallCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const few = { 'offsets.topic.num.partitions': '2', 'transaction.state.log.num.partitions': '2' }
  return createTestCluster({ ...options, properties: { ...few, ...options.properties } })
}

/** A file for `migration.source.config`, which is removed after the test. */
export function sourceFile({ clientProperties }: Pick<TestLogin, 'clientProperties'>): string {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-migration-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const file = join(directory, 'source.properties')
  const lines = Object.entries(clientProperties).map(([key, value]) => `${key}=${value}\n`)
  writeFileSync(file, lines.join(''))
  return file
}

/** Starts a target cluster that can mirror topics of `source`, as a user with the ACLs for a migration. */
export async function besides(source: TestCluster, nodes = 1, properties = {}): Promise<TestCluster> {
  const file = sourceFile(await source.addApplication({ kind: 'migration', topics: ['*'] }))
  return smallCluster({ nodes, properties: { ...properties, 'migration.source.config': file } })
}

/** The problems that nodes have logged as errors. */
export function errorsIn({ lines }: MemoryLogger): string {
  return lines.flatMap(({ level, fields }) => (level === 'error' ? [String(fields['problem'])] : [])).join('\n')
}

/** A test record: `key=value`, `key=` for a tombstone, or a full `NewRecord`. */
type Given = string | NewRecord

/** Two clusters, each with a single-partition topic `orders`. No mirroring runs: the test fills each side itself. */
export class Sites implements AsyncDisposable {
  readonly theirs: TestCluster
  readonly ours: TestCluster
  readonly source: Client
  readonly target: Client
  private isCopied = false

  private constructor(theirs: TestCluster, ours: TestCluster) {
    this.theirs = theirs
    this.ours = ours
    this.source = theirs.client
    this.target = ours.client
    this.hidePromotion()
  }

  static async create(configs: Readonly<Record<string, string>> = {}): Promise<Sites> {
    const topics = { orders: { partitions: 1, configs: { 'retention.ms': '-1', ...configs } } }
    return new Sites(await smallCluster({ topics }), await smallCluster({ topics }))
  }

  /**
   * Marks the target topic as a mirror of the source. An existing topic cannot become an active mirror, so the topic is
   * always stored as promoted. With `copied`, the test's client pretends that the topic is not promoted until the test
   * promotes it.
   */
  async link(state: 'copied' | 'promoted'): Promise<void> {
    const { topicId } = await this.source.admin.describeTopic('orders')
    const { admin } = this.target
    await admin.alterTopicConfigs('orders', { 'mirror.source': `${topicId}:orders`, 'mirror.promoted': 'true' })
    this.isCopied = state === 'copied'
  }

  private hidePromotion(): void {
    const { configs } = this.target.admin
    const [describe, alter] = [configs.describe.bind(configs), configs.alter.bind(configs)]
    configs.describe = async (...args) =>
      (await describe(...args)).map((entries) =>
        entries.map((entry) =>
          this.isCopied && entry.name === 'mirror.promoted' ? { ...entry, value: 'false' } : entry,
        ),
      )
    configs.alter = (changes, options) => {
      if (changes.some((resource) => 'mirror.promoted' in resource.changes)) this.isCopied = false
      return alter(changes, options)
    }
  }

  /** Writes the records as one batch to the source, the target or both. */
  async write(sides: 'source' | 'target' | 'both', ...records: readonly Given[]): Promise<void> {
    const batch = encodeBatch(records.map((given) => (typeof given === 'string' ? record(given) : given)))
    for (const side of ['source', 'target'] as const)
      if (sides === side || sides === 'both') await this[side].admin.writeBatch(ORDERS, batch)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.theirs.close(), this.ours.close()])
  }
}

export const ORDERS = { topic: 'orders', partition: 0 }

export function record(text: string, more: Partial<NewRecord> = {}): NewRecord {
  const [key = '', value = ''] = text.split('=')
  return {
    timestamp: 1_700_000_000_000,
    key: Buffer.from(key),
    value: value === '' ? null : Buffer.from(value),
    ...more,
  }
}

/** Wraps a client so that `happen` runs before each call of the admin method `name`. */
export function before(client: Client, name: keyof Client['admin'], happen: () => Promise<unknown>): Client {
  const call = client.admin[name] as (...args: unknown[]) => unknown
  const value = async (...args: unknown[]): Promise<unknown> => {
    await happen()
    return call.apply(client.admin, args)
  }
  return Object.create(client, { admin: { value: Object.create(client.admin, { [name]: { value } }) } }) as Client
}

/** Wraps a client, overriding the given methods of `admin.groups`. */
export function replacing(client: Client, functions: Partial<Client['admin']['groups']>): Client {
  const groups = { value: Object.assign(Object.create(client.admin.groups) as object, functions) }
  return Object.create(client, { admin: { value: Object.create(client.admin, { groups }) } }) as Client
}

/** Makes the client's first `times` reads return no batches, as Kafka does when its remote storage is slow. */
export function answerWithoutRecords(client: Client, times: number): void {
  const open = client.batchReader.bind(client)
  let left = times
  client.batchReader = (...args) => {
    const reader = open(...args)
    const read = reader.read.bind(reader)
    reader.read = async (position) => ({
      ...(await read(position)),
      ...(left-- > 0 ? { bytes: new Uint8Array() } : {}),
    })
    return reader
  }
}
