import { type DirEntry, ErrorCode, type File, IoError, replaceSmallFile } from '@millrace/base'
import { repairLog, type RepairOutcome } from '@millrace/storage'
import { describe, expect, it } from 'vitest'
import { Cluster, eventually, type TestBroker } from './cluster.ts'
import { promised } from './promised.ts'

const DIRECTORY = '/data/t-0'
const LOG = `${DIRECTORY}/00000000000000000000.log`

/**
 * Long timeouts, so that a busy machine does not push a healthy broker out of the ISR. That could leave the damaged
 * replica as the only eligible leader.
 */
const LONG_TIMEOUTS = { replicaLagTimeMaxMs: 60_000, controlledShutdownTimeoutMs: 30_000 }

/** Writes the records a, b and c in separate batches, and then stops all brokers. */
async function written(seed: string, replicas: readonly number[]): Promise<Cluster> {
  const cluster = await Cluster.started(seed, replicas.length, LONG_TIMEOUTS)
  await cluster.topic('t', replicas)
  for (const value of ['a', 'b', 'c'])
    expect((await cluster.leader('t').produce('t', [value])).error).toBe(ErrorCode.NONE)
  for (const id of replicas) await cluster.broker(id).stop()
  return cluster
}

/** Corrupts record `b` and marks the log as quarantined, as if the broker had detected the damage before it stopped. */
async function damage({ disk }: TestBroker): Promise<void> {
  const file = await promised<File>((done) => disk.open(LOG, 'overwrite', done))
  await promised<void>((done) => file.writeAt(Math.floor(file.size / 2), [Uint8Array.of(0xff, 0xee, 0xdd)], done))
  await promised<void>((done) => file.close(done))
  await promised(replaceSmallFile(disk, DIRECTORY, 'quarantined', new TextEncoder().encode('bit rot')))
}

async function repair({ disk }: TestBroker): Promise<void> {
  const outcome = await promised<RepairOutcome>((done) => repairLog({ disk, dir: DIRECTORY, dryRun: false }, done))
  expect(outcome).toMatchObject({ kind: 'repaired', lost: [{ from: 1, to: 2 }] })
}

describe('a repaired log', () => {
  it('is used at once if it is the only one of its partition', async () => {
    await using cluster = await written('repaired alone', [1])
    await damage(cluster.broker(1))
    await repair(cluster.broker(1))
    for (let starts = 0; starts < 2; starts++) {
      await cluster.broker(1).start()
      await expect.poll(() => cluster.leader('t').read('t')).toEqual(['a', 'c'])
      cluster.broker(1).kill()
    }
  })

  it('is replaced by a copy of the leader’s log if there is a leader', async () => {
    await using cluster = await written('repaired follower', [1, 2, 3])
    await damage(cluster.broker(1))
    await repair(cluster.broker(1))
    for (const id of [1, 2, 3]) await cluster.broker(id).start()
    await cluster.isr('t', [1, 2, 3])
    for (const id of [2, 3]) {
      cluster.broker(id).kill()
      cluster.controller.fence(id)
    }
    await eventually(() => expect(cluster.controller.partition('t').leader).toBe(1))
    await expect.poll(() => cluster.leader('t').read('t')).toEqual(['a', 'b', 'c'])
  })

  it('leads after an unclean election if all logs are damaged', async () => {
    await using cluster = await written('repaired leader', [1, 2, 3])
    for (const id of [1, 2, 3]) await damage(cluster.broker(id))
    await repair(cluster.broker(2))
    for (const id of [1, 2, 3]) await cluster.broker(id).start()
    await eventually(() => expect(cluster.controller.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [] }))
    const partitions = [{ topic: 't', partition: 0 }]
    cluster.controller.decide({ kind: 'electLeaders', election: 'unclean', partitions })
    await cluster.isr('t', [1, 2, 3])
    expect(cluster.controller.partition('t').leader).toBe(2)
    await expect.poll(() => cluster.leader('t').read('t')).toEqual(['a', 'c'])
  })

  it('does not stand in the way of a new topic with the same name', async () => {
    await using cluster = await written('repaired and created again', [1, 2])
    for (const id of [1, 2]) await damage(cluster.broker(id))
    await repair(cluster.broker(1))
    const held: (() => void)[] = []
    await Promise.all([cluster.broker(1).start({}, { repairs: held }), cluster.broker(2).start()])
    await eventually(() => expect(cluster.controller.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [] }))
    const partitions = [{ topic: 't', partition: 0 }]
    cluster.controller.decide({ kind: 'electLeaders', election: 'unclean', partitions })
    await cluster.createAgain('t', held)
    await eventually(async () => expect((await cluster.broker(1).produce('t', ['d'])).error).toBe(ErrorCode.NONE))
    expect(await cluster.broker(1).read('t')).toEqual(['d'])
  })
})

describe('a damaged log', () => {
  it('is deleted with its topic while it waits for room to be moved aside', async () => {
    await using cluster = await written('damaged and deleted', [1, 2])
    const broker = cluster.broker(1)
    await damage(broker)
    await broker.start()
    broker.faults.mkdir = new IoError('ENOSPC', '/data', 'no space left')
    await cluster.broker(2).start()
    const waits = 'cannot create or move directory t-0: retrying every second'
    await eventually(() => expect(broker.log.lines.some(({ event }) => event === waits)).toBe(true))
    cluster.controller.deleteTopic('t')
    await eventually(() => expect(broker.running.context.image.topicByName('t')).toBeNull())
    broker.faults.mkdir = null
    const directories = async (): Promise<readonly string[]> =>
      (await promised<readonly DirEntry[]>((done) => broker.disk.list('/data', done)))
        .filter(({ kind }) => kind === 'directory')
        .map(({ name }) => name)
    await eventually(async () => expect(await directories()).toEqual([expect.stringMatching(/^t-0\..*-delete$/)]))
  })
})
