import { globSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { IoError } from '@millrace/base'
import { createClient, type RestoreReport } from '@millrace/client'
import { createTestCluster, type TestCluster, type TestClusterOptions } from '@millrace/testing'
import { expect, onTestFinished, vi } from 'vitest'
import { ended, startProcess, watchOutput } from './cli-process.ts'
import { connectTo, type Ended, run } from './command.ts'
import { until } from '../../node/testing/test/eventually.ts'

export const TIERED = { 'remote.storage.enable': 'true' }
export const QUICK = {
  'remote.log.owner.lease.ms': '1500',
  'remote.log.snapshot.interval.ms': '100',
  'remote.log.manager.task.interval.ms': '20',
  'remote.log.sweep.interval.ms': '100',
  'remote.log.roll.ms': '20',
  'backup.retention.ms': '0',
}
/** Settings that make a cluster take restore points only on request, and keep them for a day. */
export const RARE_POINTS = {
  'remote.log.snapshot.interval.ms': '3600000',
  'backup.interval.ms': '3600000',
  'backup.retention.ms': '86400000',
}
export const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
export { until } from '../../node/testing/test/eventually.ts'
export const tieringOf = (cluster: TestCluster, id = 1) => cluster.node(id).broker?.tiering ?? expect.unreachable()
export const valuesOf = async (cluster: TestCluster, topic: string) =>
  (await cluster.records(topic)).map(({ value }) => value)

/** A temporary directory that serves as a bucket, and the clusters that use it. */
export class Site {
  readonly directory = mkdtempSync(join(tmpdir(), 'millrace-restore-'))
  readonly url = pathToFileURL(this.directory).href

  constructor() {
    onTestFinished(() => rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 }))
  }

  async cluster(options: TestClusterOptions = {}): Promise<TestCluster> {
    const properties = {
      'remote.log.storage.url': this.url,
      ...QUICK,
      ...options.properties,
    }
    const cluster = await createTestCluster({ ...options, properties })
    onTestFinished(() => cluster.close())
    await until(() => tieringOf(cluster).ownership.state !== 'unconfirmed')
    return cluster
  }

  /** Creates a cluster whose topic `orders` has two uploaded records. */
  async withOrders(options: TestClusterOptions = {}): Promise<TestCluster> {
    const cluster = await this.cluster(options)
    await cluster.client.admin.createTopic({ name: 'orders', partitions: 1, configs: TIERED })
    await upload(cluster, 'orders', ['a', 'b'])
    return cluster
  }

  files(pattern: string): string[] {
    return globSync(join(this.directory, pattern)).toSorted()
  }

  /** Waits for a snapshot that begins after this call. */
  async snapshot(): Promise<void> {
    for (const _ of [1, 2]) {
      const last = this.files('snapshots/*').at(-1)
      await until(() => this.files('snapshots/*').at(-1) !== last)
    }
  }

  restore(cluster: TestCluster, ...args: string[]): Promise<Ended> {
    return run(['restore', this.url, ...connectTo(cluster), ...args])
  }

  async report(cluster: TestCluster, ...args: string[]): Promise<RestoreReport> {
    const { code, stdout, stderr } = await this.restore(cluster, '--json', ...args)
    if (code !== 0) throw new Error(stderr)
    return JSON.parse(stdout) as RestoreReport
  }
}

export async function upload(
  cluster: TestCluster,
  topic: string,
  values: readonly string[],
  partition = 0,
): Promise<void> {
  await cluster.send(
    topic,
    values.map((value) => ({ value, partition })),
  )
  const { latest } = await cluster.client.admin.offsets(topic, partition)
  const { topicId } = await cluster.client.admin.describeTopic(topic)
  await until(() => cluster.node(1).broker?.context.image.tierHead(topicId, partition)?.endOffset === latest)
}

/** Makes the first node's uploads to a directory fail. */
export function failUploads(cluster: TestCluster, directory: string): { mockRestore(): void } {
  const store = tieringOf(cluster).unguardedStore
  const usual = store.upload.bind(store)
  return vi
    .spyOn(store, 'upload')
    .mockImplementation((key, source, done) =>
      usual(
        key,
        key.startsWith(directory) ? (fail) => fail(new IoError('EOTHER', key, 'injected'), null) : source,
        done,
      ),
    )
}

/** Stalls the first node's downloads of backup data (`.pack` files). */
export function stallPacks(cluster: TestCluster): void {
  const store = tieringOf(cluster).unguardedStore
  const get = store.get.bind(store)
  vi.spyOn(store, 'get').mockImplementation((key, range, done) =>
    get(key, range, key.endsWith('.pack') ? () => {} : done),
  )
}

export async function register(
  { registry }: Pick<TestCluster, 'registry'>,
  subject: string,
  type: string,
): Promise<unknown> {
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ schema: `"${type}"` }),
  }
  return ((await (await fetch(`${registry}/subjects/${subject}/versions`, request)).json()) as { id: number }).id
}

/** Runs a command that starts a local cluster. */
export async function startLocal(...args: string[]) {
  const child = startProcess(...args, '--port', '0', '--json')
  const [output, end] = [watchOutput(child), ended(child)]
  const stop = async () => void (child.kill() && (await end))
  onTestFinished(stop)
  await until(() => output().includes('"bootstrap"'))
  const client = createClient({ bootstrap: [/"bootstrap":\[?"([^"]+)/.exec(output())?.[1] ?? ''] })
  onTestFinished(() => client.close())
  return { client, stop, end }
}
