// Tests that real nodes find and repair damage in old segments, and find none where there is none.
import { execFile } from 'node:child_process'
import { existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { computeCrc } from '@millrace/records'
import { afterEach, expect, it } from 'vitest'
import { ClusterView, waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { flip, segmentFiles } from '../../src/harness/cluster/disk/log-files.ts'
import { MILLRACE } from '../../src/harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { releasedProgram, releases, upgradeNode } from '../../src/harness/cluster/released-program.ts'

const MAIN = join(import.meta.dirname, '../../../packages/cli/src/main.js')
const VALUES = Array.from({ length: 45 }, (_, at) => `amount=${at}`.padEnd(100_000, '.'))

let cluster: Cluster
let client: Client

afterEach(async () => {
  await client?.close()
  await cluster?.close()
})

async function start(nodes: number, lines: readonly string[] = [], program = MILLRACE): Promise<void> {
  cluster = await startCluster(nodes, [...FEW_INTERNAL_PARTITIONS, ...lines], program)
  client = createClient({ bootstrap: cluster.bootstrap })
  const view = new ClusterView(cluster)
  await view.createTopic('ledger', [cluster.nodes.map(({ id }) => id)], { 'segment.bytes': '1048576' })
  await view.inSync('ledger', nodes)
  await using producer = client.producer({ compression: 'none', idempotent: false })
  for (const value of VALUES) await producer.send({ topic: 'ledger', value })
  // A restart empties the tail caches, from which the nodes would otherwise serve and repair these records.
  await Promise.all(cluster.nodes.map((node) => node.kill('SIGTERM')))
  await cluster.startAll()
  await view.inSync('ledger', nodes)
}

function segment(node: number, at: number): string {
  return segmentFiles(cluster.node(node).data, 'ledger', 0, '.log')[at] as string
}

function run(...args: readonly string[]): Promise<{ code: unknown; out: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [MAIN, ...args], (error, out, errors) =>
      resolve({ code: error?.code ?? 0, out: out + errors }),
    )
  })
}

const millrace = (...args: readonly string[]) => run(...args, '--bootstrap', cluster.bootstrap.join())

async function readAll(): Promise<string[]> {
  const values: string[] = []
  for await (const { value } of client.consumer({ assign: [{ topic: 'ledger' }], until: 'end' }))
    values.push(Buffer.from(value ?? []).toString())
  return values
}

it('three replicas that are damaged in different segments are all repaired without an operator', async () => {
  await start(3, ['log.scrub.interval.ms=4000'])
  const paths = [segment(1, 0), segment(2, 1), segment(3, 2)] as const
  const intact = paths.map((path) => readFileSync(path))
  flip(paths[0], 300_000)
  truncateSync(paths[1], 250_000)
  rmSync(paths[2])
  for (const { id } of cluster.nodes)
    await waitFor(
      `a repair on node ${id}`,
      60_000,
      async () => (await client.admin.integrity.describe(id))?.repairedSegments === 1 || null,
    )
  expect(paths.map((path, at) => intact[at]?.equals(readFileSync(path)))).toEqual([true, true, true])
  expect(await readAll()).toEqual(VALUES)
  for (const { httpPort, data } of cluster.nodes) {
    const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
    expect(metrics).toContain('millrace_broker_repaired_segments_total 1\n')
    expect(metrics).toContain('millrace_broker_damaged_segments 0\n')
    expect(existsSync(join(data, 'stray'))).toBe(false)
  }
  expect((await millrace('doctor')).out.replaceAll(/\s+/g, ' ')).toMatch(
    /Broker 2 has repaired 1 damaged segment.*Repaired: ledger-0/,
  )
})

it('topic verify repairs, compares, and reports what it cannot repair', async () => {
  await start(3)
  const verify = (...flags: readonly string[]) => millrace('topic', 'verify', 'ledger', ...flags)
  flip(segment(2, 1), 500)
  expect(await verify()).toEqual({
    code: 0,
    out: expect.stringMatching(/^ledger-0: repaired .*offsets 0 to 44 compared.*Broker 2: 1 segment repaired/s),
  })

  const intact = readFileSync(segment(3, 0))
  const forged = Buffer.from(intact).fill('9', 500, 501)
  forged.writeUInt32BE(computeCrc(forged, 0), 17)
  writeFileSync(segment(3, 0), forged)
  const { code, out } = await verify('--json')
  expect([code, JSON.parse(out)]).toMatchObject([
    1,
    { status: 'different', differences: [{ from: 0, below: 1, groups: [[1, 2], [3]] }] },
  ])
  writeFileSync(segment(3, 0), intact)

  for (const { id } of cluster.nodes) flip(segment(id, 0), 150_000)
  expect(await verify()).toEqual({
    code: 1,
    out: expect.stringMatching(/damaged.*no reachable replica has an intact copy of offset 1.*log repair/s),
  })
  // This is the manual's procedure for records of which no copy is left.
  await Promise.all(cluster.nodes.map((node) => node.kill('SIGTERM')))
  for (const { data } of cluster.nodes)
    expect(await run('log', 'repair', join(data, 'ledger-0'), '--yes')).toMatchObject({ code: 0 })
  await cluster.startAll()
  await millrace('topic', 'elect', 'ledger', '--unclean', '--yes')
  await new ClusterView(cluster).inSync('ledger', 3)
  expect(await readAll()).toEqual(VALUES.toSpliced(1, 1))
  expect(await verify()).toMatchObject({ code: 0 })
})

it.each(releases)('nothing is found in the data of release %s', async (release) => {
  await start(1, ['log.cleaner.backoff.ms=100'], await releasedProgram(release))
  const configs = {
    'cleanup.policy': 'compact',
    'segment.ms': '20',
    'min.cleanable.dirty.ratio': '0',
    'index.interval.bytes': '100',
  }
  await new ClusterView(cluster).createTopic('prices', [[1]], configs)
  const producer = client.producer({ compression: 'gzip' })
  const compactions = (): number =>
    cluster
      .node(1)
      .lines()
      .filter(({ event }) => event === 'log compacted').length
  for (let at = 0; at < 100 || compactions() < 2; at++)
    await producer.send({ topic: 'prices', key: `${at % 37}`, value: at % 5 === 0 ? null : `${at}`.repeat(99) })
  await client.admin.deleteRecords('ledger', 0, 13)
  await upgradeNode(cluster, 1)
  for (const topic of ['ledger', 'prices'])
    expect(await client.admin.integrity.verify(topic)).toMatchObject([{ status: 'intact' }])
})
