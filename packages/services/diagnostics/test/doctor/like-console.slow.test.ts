import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import { checkDisks, checkPartitions, type CheckResult, ClusterWatch, type Finding } from '../../src/index.ts'
import { fullPathsIn } from '../../src/watch/broker-track.ts'
import { FAST } from '../watch/fast-world.ts'

const lines = (found: readonly (CheckResult | Finding)[]): readonly string[] =>
  found.flatMap(({ severity, message, fix }) => (severity === 'ok' ? [] : `${severity}: ${message} ${fix}`)).toSorted()

/** Expects the doctor and the console to report the same, which matches `expected`. `metrics` is what broker 1 answers at `/metrics`. */
async function expectAlike({ client }: TestCluster, expected: readonly RegExp[], metrics = ''): Promise<void> {
  const { admin } = client
  const watch = new ClusterWatch({ client, nodes: { get: async () => metrics }, world: FAST })
  onTestFinished(() => watch.stop())
  watch.start()
  const shown = (): readonly string[] => lines(watch.snapshot?.findings ?? [])
  // The disk of the machine that runs the test may be nearly full.
  const relevant = (all: readonly string[]): readonly string[] =>
    all.filter((line) => !/space left|will be full/.test(line))
  await expect.poll(() => relevant(shown())).toEqual(expected.map((one) => expect.stringMatching(one) as string))
  const { brokers } = await admin.describeCluster({ includeFenced: true })
  const reports = { settings: new Map([[1, await admin.brokerConfigs(1)]]), metrics: new Map([[1, metrics]]) }
  const checked = [
    ...(await checkPartitions(admin, brokers)),
    ...checkDisks(await admin.logDirs.describe([1]), reports),
  ]
  const withoutFreeSpace = (all: readonly string[]): readonly string[] =>
    all.map((line) => line.replace(/has .* left/, ''))
  expect(withoutFreeSpace(relevant(lines(checked)))).toEqual(withoutFreeSpace(relevant(shown())))
}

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
  await expectAlike(cluster, [
    /^problem: Broker 3/,
    /^problem: .* lost has no leader/,
    /^problem: .* strict refuses writes/,
    /^warning: .* behind is not in sync/,
    /^warning: Topic single has only one replica/,
    /^warning: Topic tight refuses writes .* as soon as/,
  ])
})

it('both report a disk with less than log.dir.min.free.bytes as full', async () => {
  await using cluster = await createTestCluster({ properties: { 'log.dir.min.free.bytes': String(2 ** 52) } })
  await expectAlike(cluster, [/^problem: .* is full and takes no records.*log\.dir\.min\.free\.bytes/])
})

it('both report a disk with free space as full if the broker treats it so', async () => {
  await using cluster = await createTestCluster()
  const [directory] = await cluster.client.admin.logDirs.describe()
  const name = 'millrace_broker_directory_state'
  const metrics = `\n# TYPE ${name} gauge\n${name}{directory=${JSON.stringify(directory?.path)},state="full"} 1\n`
  await expectAlike(cluster, [/^problem: .* is full and takes no records\. Make room/], metrics)
})

it('the metrics of a node name its full log directory by the path that clients know', async () => {
  await using cluster = await createTestCluster({
    http: true,
    properties: { 'log.dir.min.free.bytes': String(2 ** 52) },
  })
  const paths = (await cluster.client.admin.logDirs.describe()).map(({ path }) => path)
  await expect.poll(async () => fullPathsIn(await (await fetch(`${cluster.http[0]}/metrics`)).text())).toEqual(paths)
})
