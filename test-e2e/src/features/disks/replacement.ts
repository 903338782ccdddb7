// Adds a disk to node 1 and retires its old one, as the manual says. The node is killed while its replicas move.
import assert from 'node:assert/strict'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { kafkaTool } from '../../harness/cluster/clients/kafka-tools.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import type { Site } from '../manual/site.ts'

const TIMEOUT_MS = 120_000
/** A throttle low enough that no large replica finishes moving before the node is killed. */
const SLOW_BYTES_PER_SECOND = '2000'

export interface Disks {
  readonly from: string
  readonly to: string
}

/** Empties the old disk. */
export type Drain = (site: Site, disks: Disks) => Promise<void>

export async function replaceDisk(site: Site, { from, to }: Disks, drain: Drain): Promise<void> {
  await site.stop(1)
  setLogDirs(site, `${from},${to}`)
  await site.start(1)
  await site.whole()
  await drain(site, { from, to })
  await site.more()
  await site.stop(1)
  const logged = site.node(1).output().length
  setLogDirs(site, to)
  renameSync(join(from, '__cluster_metadata'), join(to, '__cluster_metadata'))
  rmSync(from, { recursive: true })
  await site.start(1)
  await site.whole()
  await site.allVote()
  assert.deepEqual(
    site
      .node(1)
      .lines(logged)
      .filter(({ event }) => /quarantined|older copy|stray/.test(event)),
    [],
  )
}

/**
 * Sets node 1's `log.dirs` with a command line flag. Editing the config file would not work, because a secured node
 * already gets this setting from a flag.
 */
function setLogDirs(site: Site, paths: string): void {
  const node = site.node(1)
  const { overrides } = node
  node.overrides = () => [...overrides(), `log.dirs=${paths}`]
}

export const drainWithMillrace: Drain = async (site, { from }) => {
  await site.run('disks', 'millrace disk throttle 1 50MB', { '50MB': SLOW_BYTES_PER_SECOND })
  const draining = await site.begun('disks', 'millrace disk drain', { '/disk1': from })
  try {
    await killDuringCopy(site)
    await site.run('disks', 'millrace disk throttle 1 off')
    const { code, out, err } = await draining.ended
    assert.equal(code, 0, out + err)
  } finally {
    draining.kill()
  }
}

export const drainWithKafka: Drain = async (site, { from, to }) => {
  const run = async (name: 'configs' | 'reassign-partitions', ...args: string[]): Promise<string> => {
    const {
      status: code,
      out,
      err,
    } = await kafkaTool(name, ['--bootstrap-server', site.cluster.bootstrap.join(), ...args])
    assert.equal(code, 0, out + err)
    return out
  }
  const reassign = (...args: string[]): Promise<string> =>
    run('reassign-partitions', '--reassignment-json-file', site.file('plan.json'), ...args)
  const execute = (rate: string): Promise<string> =>
    reassign('--execute', '--additional', '--replica-alter-log-dirs-throttle', rate)
  await run('configs', '--alter', '--broker', '1', '--add-config', `cordoned.log.dirs=${from}`)
  const partitions = await planMoves(site, to)
  writeFileSync(site.file('plan.json'), JSON.stringify({ version: 1, partitions }))
  await execute(SLOW_BYTES_PER_SECOND)
  await reassign('--cancel')
  assert.deepEqual(await copies(site), [])
  await execute(SLOW_BYTES_PER_SECOND)
  await killDuringCopy(site)
  assert.match(await reassign('--verify'), /still in progress/)
  await execute('100000000')
  const completed = async (): Promise<number | undefined> =>
    (await reassign('--verify')).match(/completed successfully/g)?.length
  await waitFor('all moves', TIMEOUT_MS, async () => (await completed()) === partitions.length || null, 1_000)
}

async function planMoves({ client: { admin } }: Site, to: string): Promise<readonly object[]> {
  const stored = (await admin.logDirs.describe([1])).flatMap(({ replicas }) => replicas)
  return Promise.all(
    stored.map(async ({ topic, partition }) => {
      const replicas = (await admin.describeTopic(topic)).partitions[partition]?.replicas ?? []
      return { topic, partition, replicas, log_dirs: replicas.map((id) => (id === 1 ? to : 'any')) }
    }),
  )
}

async function copies({ client }: Site): Promise<readonly { readonly bytes: number }[]> {
  return (await client.admin.logDirs.describe([1])).flatMap(({ replicas }) => replicas.filter(({ moving }) => moving))
}

async function killDuringCopy(site: Site): Promise<void> {
  const copying = (): Promise<true> =>
    waitFor('a copy in progress', TIMEOUT_MS, async () => (await copies(site)).some(({ bytes }) => bytes > 0) || null)
  await copying()
  await site.node(1).kill('SIGKILL')
  await site.start(1)
  await copying()
}
