import { type Disk, ErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { Cluster, eventually, type TestBroker } from './cluster.ts'
import { copiedDisk } from './copied-disk.ts'
import { logOf } from './contents.ts'
import { VirtualCluster } from './virtual-cluster.ts'

/** Stops broker 1 last, and replaces its log directory with an older copy that has only the first of three records. */
async function restored(
  seed: string,
  minInsyncReplicas: string,
  generation: 'kept' | 'bare' = 'bare',
): Promise<Cluster> {
  const cluster = await Cluster.started(seed, 3)
  await cluster.topic('t', [1, 2, 3], { 'min.insync.replicas': minInsyncReplicas })
  const write = async (value: string): Promise<void> =>
    expect((await cluster.leader('t').produce('t', [value])).error).toBe(ErrorCode.NONE)
  await write('a')
  // Wait until the broker has written its generation file, shortly after startup, so that the copy includes it.
  await eventually(async () => expect(await namesIn(cluster.broker(1).disk, '/data')).toContain('directory-stamp'))
  const copy = await copiedDisk(cluster.broker(1).disk, '/data')
  await write('b')
  await write('c')
  await eventually(() => expect([2, 3].map((id) => logOf(cluster.broker(id), 't').highWatermark)).toEqual([3, 3]))
  for (const id of [2, 3, 1]) await cluster.broker(id).stop()
  // Remove the generation file to simulate a backup from an older release. The restored copy is then detected only when
  // a follower compares logs.
  if (generation === 'bare') await new Promise((resolve) => copy.remove('/data/directory-stamp', resolve))
  cluster.broker(1).disk = copy
  return cluster
}

function namesIn(disk: Disk, directory: string): Promise<readonly string[]> {
  return new Promise((resolve) => disk.list(directory, (_, entries) => resolve(entries.map(({ name }) => name))))
}

const logged = ({ log }: TestBroker, text: string): boolean => log.lines.some(({ event }) => event.includes(text))

async function wholeAgain(cluster: Cluster): Promise<void> {
  await cluster.isr('t', [1, 2, 3])
  for (const id of [1, 2, 3]) await eventually(() => expect(logOf(cluster.broker(id), 't').endOffset).toBe(3))
  expect(await cluster.leader('t').read('t')).toEqual(['a', 'b', 'c'])
  for (const id of [2, 3]) expect(cluster.broker(id).running.status().counters.quarantines).toBe(0)
}

describe('a broker whose log directory was restored from an older copy', () => {
  it('does not lead partitions that others have, because its directory generation is too low', async () => {
    await using cluster = await restored('restored, with its stamp', '2', 'kept')
    expect(cluster.controller.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [1, 3] })
    await cluster.broker(1).start()
    expect(logged(cluster.broker(1), 'log directory /data was restored from an older copy')).toBe(true)
    expect(cluster.controller.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [3] })
    await cluster.broker(2).start()
    await cluster.broker(3).start()
    await wholeAgain(cluster)
    expect([1, 2, 3].some((id) => logged(cluster.broker(id), 'lacks acknowledged records'))).toBe(false)
    // The directory has since received a new generation number, so a restart no longer reports it as an older copy.
    await cluster.broker(1).stop()
    await cluster.broker(1).start()
    expect(logged(cluster.broker(1), 'older copy')).toBe(false)
  })

  it('loses its leadership to a complete replica as soon as a follower has more records', async () => {
    await using cluster = await restored('restored', '2')
    for (const id of [1, 2, 3]) await cluster.broker(id).start()
    await wholeAgain(cluster)
    expect(logged(cluster.broker(2), 'leader 1 lacks acknowledged records 1 to 2, which this replica has')).toBe(true)
  })

  it('gets the lost records back from replicas that had left the ISR', async () => {
    await using cluster = await restored('restored, alone in sync', '1')
    expect(cluster.controller.partition('t')).toMatchObject({ isr: [], elr: [1] })
    for (const id of [1, 2, 3]) await cluster.broker(id).start()
    await wholeAgain(cluster)
  })

  it('keeps a copy of the records that it acknowledged before the others came back', async () => {
    await using cluster = await restored('restored, and written to', '1')
    await cluster.broker(1).start()
    await eventually(async () => expect((await cluster.broker(1).produce('t', ['x'])).error).toBe(ErrorCode.NONE))
    await cluster.broker(2).start()
    await cluster.broker(3).start()
    await wholeAgain(cluster)
    expect(logged(cluster.broker(1), 'replica quarantined')).toBe(true)
    const [stray] = await namesIn(cluster.broker(1).disk, '/data/stray')
    expect(stray).toMatch(/^t-0\..*-stray$/)
  })
})

describe('the only replica of a partition, restored from a backup that lacks its log', () => {
  it.each([0, 5, 10, 20, 40, 80, 3000])(
    'waits for an unclean election, also after a crash %i ms into its start',
    async (ms) => {
      const cluster = new VirtualCluster(`sole replica ${ms}`, 1)
      await cluster.topic('old', [[1]])
      const backup = cluster.backup(1)
      await cluster.topic('t', [[1]])
      expect(await cluster.produce(1, 't')).toBe(ErrorCode.NONE)
      await cluster.stop(1)
      backup.restore()
      cluster.start(1)
      await cluster.pass(ms)
      for (const end of ms === 0 ? (['kill'] as const) : (['kill', 'stop'] as const)) {
        await cluster[end](1)
        cluster.start(1)
        await cluster.pass(5000)
        expect(['old', 't'].map((topic) => cluster.controller.partition(topic).leader)).toEqual([1, -1])
      }
      cluster.controller.decide({ kind: 'electLeaders', election: 'unclean', partitions: null })
      await cluster.pass(3000)
      expect(await cluster.produce(1, 't')).toBe(ErrorCode.NONE)
    },
  )
})
