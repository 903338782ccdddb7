import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, it, onTestFinished, vi } from 'vitest'
import {
  checkControllers,
  checkDisks,
  checkPartitions,
  type CheckResult,
  checkVersions,
  ClusterWatch,
  type Finding,
} from '../../src/index.ts'
import { parseFullPaths } from '../../src/watch/broker-tracker.ts'
import { FAST } from '../watch/fast-world.ts'
import { nodeEndpoints } from '../node-endpoints.ts'

const lines = (found: readonly (CheckResult | Finding)[]): readonly string[] =>
  found.flatMap(({ severity, message, fix }) => (severity === 'ok' ? [] : `${severity}: ${message} ${fix}`)).toSorted()

/** Removes the output about free disk space, which depends on the machine that runs the test. */
const steady = (all: readonly string[]): readonly string[] =>
  all.filter((line) => !/space left|will be full/.test(line)).map((line) => line.replace(/has .* left/, ''))

/**
 * Waits until the doctor and the console report the same `count` findings, and returns them. `metrics` is the text that
 * broker 1 serves at `/metrics`.
 */
async function agreedOn({ client }: TestCluster, count: number, metrics = ''): Promise<readonly string[]> {
  const { admin } = client
  const watch = new ClusterWatch({ client, nodes: { get: async () => metrics }, world: FAST })
  onTestFinished(() => watch.stop())
  watch.start()
  const reports = { settings: new Map([[1, await admin.brokerConfigs(1)]]), metrics: new Map([[1, metrics]]) }
  return vi.waitFor(async () => {
    const { brokers } = await admin.describeCluster({ includeFenced: true })
    const disks = checkDisks(await admin.logDirs.describe([1]), reports)
    const checked = steady(
      lines([
        ...(await checkPartitions(admin, brokers)),
        ...(await checkControllers(admin)),
        ...disks,
        ...checkVersions(await admin.features.describe()),
      ]),
    )
    expect(checked).toHaveLength(count)
    expect(steady(lines(watch.snapshot?.findings ?? []))).toEqual(checked)
    return checked
  }, 200_000)
}

const matching = (...patterns: readonly RegExp[]) => patterns.map((pattern) => expect.stringMatching(pattern) as string)

it('the doctor and the console judge brokers and topics alike', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  const topic = (name: string, replicas: number[], minInSync: number) =>
    cluster.client.admin.createTopic({
      name,
      assignments: [replicas],
      configs: { 'min.insync.replicas': `${minInSync}` },
    })
  await Promise.all([topic('lost', [3], 1), topic('strict', [1, 2, 3], 3), topic('behind', [1, 2, 3], 2)])
  await Promise.all([topic('single', [1], 1), topic('tight', [1, 2], 2)])
  cluster.kill(3)
  await cluster.advance('20s')
  expect(await agreedOn(cluster, 7)).toEqual(
    matching(
      /^problem: Broker 3/,
      /^problem: Controller 3/,
      /^problem: .* lost has no leader/,
      /^problem: .* strict rejects writes/,
      /^warning: .* behind is not in sync/,
      /^warning: Topic single has only one replica/,
      /^warning: Topic tight rejects writes .* as soon as/,
    ),
  )
})

it('both report a disk with less than log.dir.min.free.bytes as full', async () => {
  await using cluster = await createTestCluster({ properties: { 'log.dir.min.free.bytes': String(2 ** 52) } })
  expect(await agreedOn(cluster, 1)).toEqual(
    matching(/^problem: .* is full and rejects writes.*log\.dir\.min\.free\.bytes/),
  )
})

it('both report a disk with free space as full if the broker treats it so', async () => {
  await using cluster = await createTestCluster()
  const [directory] = await cluster.client.admin.logDirs.describe()
  const name = 'millrace_broker_directory_state'
  const metrics = `\n# TYPE ${name} gauge\n${name}{directory=${JSON.stringify(directory?.path)},state="full"} 1\n`
  expect(await agreedOn(cluster, 1, metrics)).toEqual(
    matching(/^problem: .* is full and rejects writes\. Free up disk space/),
  )
})

it('the metrics of a node name its full log directory by the path that clients know', async () => {
  await using cluster = await createTestCluster({
    http: true,
    properties: { 'log.dir.min.free.bytes': String(2 ** 52) },
  })
  const paths = (await cluster.client.admin.logDirs.describe()).map(({ path }) => path)
  await expect.poll(async () => parseFullPaths(await nodeEndpoints(cluster).get(1, '/metrics'))).toEqual(paths)
})

it('the console shows a topic that has stored records unchecked', async () => {
  const configs = { 'confluent.value.schema.validation': 'true', 'schema.validation.mode': 'report' }
  await using cluster = await createTestCluster({ http: true, topics: { orders: { partitions: 1, configs } } })
  const { client } = cluster
  // The ID cannot be checked, because the cluster has no registry.
  await client.producer().send({ topic: 'orders', value: Buffer.of(0, 0, 0, 0, 1, 0) })
  const watch = new ClusterWatch({ client, nodes: nodeEndpoints(cluster), world: FAST })
  onTestFinished(() => watch.stop())
  watch.start()
  const kinds = (): readonly string[] => watch.snapshot?.findings.map(({ kind }) => kind) ?? []
  await expect.poll(kinds, { timeout: 60_000 }).toContain('validation-unavailable')
  await expect
    .poll(() => lines(watch.snapshot?.findings ?? []), { timeout: 10_000 })
    .toContainEqual(expect.stringMatching(/^warning: Topic orders has stored 1 record unchecked/))
})
