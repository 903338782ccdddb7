import type { DiskCopy } from '@millrace/sim-world'
import { describe, expect, it } from 'vitest'
import { Cluster } from './cluster.ts'

/**
 * Grows a cluster from node 1 to three voters, then stops node 1. Also returns a backup from when node 1 was alone. The
 * settings list only node 1.
 */
async function grown(): Promise<{ group: Cluster; backup: DiskCopy }> {
  const group = new Cluster({ nodes: 3, configured: () => [1] })
  group.start(1)
  await group.commit('alone')
  await group.pause(100)
  const backup = group.machine(1).storage.copy() as DiskCopy
  group.start(2, 3)
  expect([await group.add(2), await group.add(3)]).toEqual(['done', 'done'])
  await group.commit('grown')
  group.kill(1)
  await group.commit('without it')
  return { group, backup }
}

const ALL = ['alone', 'grown', 'without it', 'after']

describe('the first controller of a cluster that has grown', () => {
  it('does not lead with a backup of when it was alone, and gets what it lacks', async () => {
    const { group, backup } = await grown()
    backup.restore()
    group.start(1)
    await group.commit('after')
    expect(group.member(1).applied).toEqual(ALL)
    expect(group.member(1).notifications.filter(({ kind }) => kind === 'leader')).toEqual([])
  })

  it('stops for good if it has led alone with such a backup, and joins again without its directory', async () => {
    const { group, backup } = await grown()
    backup.restore()
    group.connect(1, [2, 3], false)
    group.start(1)
    await group.until(() => group.propose(group.member(1), 'astray') !== null, 'a second leader')
    group.connect(1, [2, 3], true)
    for (let starts = 0; starts < 2; starts++) {
      await group.until(() => group.member(1).fatal !== null, 'its end')
      expect(String(group.member(1).fatal?.cause)).toContain('has led the controller quorum alone')
      group.kill(1)
      if (starts === 1) group.machine(1).emptyDirectory()
      group.start(1)
    }
    await group.commit('after')
    for (const { applied } of group.members.values()) expect(applied).toEqual(ALL)
  })

  it('joins again if its log is damaged, although its file names only itself', async () => {
    const { group } = await grown()
    group.machine(1).damageLog()
    group.start(1)
    await group.commit('after')
    expect(group.member(1).applied).toEqual(ALL)
  })
})

describe('the first of two controllers', () => {
  async function alone(): Promise<{ group: Cluster; backup: DiskCopy }> {
    const group = new Cluster({ nodes: 2, configured: () => [1] })
    group.start(1, 2)
    await group.commit('alone')
    await group.pause(100)
    return { group, backup: group.machine(1).storage.copy() as DiskCopy }
  }

  it('stops if it has led alone with a backup, before the other one gives up what they have committed', async () => {
    const { group, backup } = await alone()
    const again = group.machine(1).storage.copy() as DiskCopy
    expect(await group.add(2)).toBe('done')
    await group.commit('grown')
    for (const id of [1, 2]) group.kill(id)
    backup.restore()
    group.start(1)
    await group.commit('astray')
    group.start(2)
    await group.pause(3000)
    expect(group.member(2).applied).not.toContain('astray')
    expect(String(group.member(1).fatal?.cause)).toContain('has led the controller quorum alone')
    group.kill(1)
    again.restore()
    group.start(1)
    await group.commit('after')
    for (const { applied } of group.members.values()) expect(applied).toEqual(['alone', 'grown', 'after'])
  })

  it('goes on if it lost power while it added the other one', async () => {
    const { group, backup } = await alone()
    const { machine, quorum } = group.member(1)
    const second = group.machine(2).incarnation!
    group.schedule.pause(second)
    const voter = { id: 2, directoryId: group.machine(2).directoryId }
    machine.call(() => quorum.changeVoters({ kind: 'add', voter, timeoutMs: 10_000, untilCommitted: true }, () => {}))
    // The disk hangs after it has passed the test that precedes the change.
    await group.pause(100)
    machine.slowDisk(Infinity)
    group.schedule.resume(second)
    await group.pause(1000)
    expect(quorum.status.voters).toHaveLength(2)
    for (const id of [1, 2]) group.kill(id)
    machine.slowDisk(0)
    backup.restore()
    group.start(1)
    await group.commit('again')
    group.start(2)
    await group.commit('after')
    expect(group.member(1).fatal).toBeNull()
  })
})

it('the last voter of a cluster that has shrunk leads again beside a former voter that missed its removal', async () => {
  const group = new Cluster({ nodes: 3 })
  group.start()
  await group.commit('before')
  group.kill(3)
  for (const id of [3, 2]) {
    const voter = { id, directoryId: group.machine(id).directoryId }
    expect(await group.change({ kind: 'remove', voter, timeoutMs: 10_000 })).toBe('done')
  }
  await group.commit('shrunk')
  for (const id of [1, 2]) group.kill(id)
  group.start(1, 3)
  await group.until(() => group.leader?.id === 1, 'the last voter', 3000)
  await group.commit('after')
})

describe('the last voter of a cluster that has shrunk and grown again', () => {
  async function restored(): Promise<Cluster> {
    const group = new Cluster({ nodes: 3, configured: () => [1] })
    group.start()
    await group.commit('alone')
    expect(await group.add(2)).toBe('done')
    const voter = { id: 2, directoryId: group.machine(2).directoryId }
    expect(await group.change({ kind: 'remove', voter, timeoutMs: 10_000 })).toBe('done')
    await group.pause(100)
    const backup = group.machine(1).storage.copy() as DiskCopy
    expect([await group.add(2), await group.add(3)]).toEqual(['done', 'done'])
    await group.commit('grown')
    group.kill(1)
    await group.commit('without it')
    backup.restore()
    return group
  }

  it('does not lead with a backup of when it was alone, and gets what it lacks', async () => {
    const group = await restored()
    group.start(1)
    await group.commit('after')
    expect(group.member(1).applied).toEqual(ALL)
  })

  it('stops if it has led alone with such a backup', async () => {
    const group = await restored()
    group.connect(1, [2, 3], false)
    group.start(1)
    await group.until(() => group.propose(group.member(1), 'astray') !== null, 'a second leader')
    await group.pause(100)
    group.connect(1, [2, 3], true)
    await group.until(() => group.member(1).fatal !== null, 'its end')
    expect(String(group.member(1).fatal?.cause)).toContain('has led the controller quorum alone')
  })
})

it('a voter keeps what it has committed, and says so, if restored voters elect a leader that lacks it', async () => {
  const group = new Cluster({ nodes: 3 })
  group.start()
  await group.commit('before')
  const backups = [1, 2].map((id) => group.machine(id).storage.copy() as DiskCopy)
  await group.commit('lost')
  group.connect(3, [1, 2], false)
  for (const id of [1, 2]) group.kill(id)
  for (const backup of backups) backup.restore()
  group.start(1, 2)
  await group.pause(1000)
  await group.commit('other', [group.member(1)])
  group.connect(3, [1, 2], true)
  await group.pause(3000)
  expect(group.member(3).applied).toEqual(['before', 'lost'])
  expect(group.log.lines.filter(({ event }) => event.includes('lacks metadata that this node has'))).toHaveLength(1)
})

describe('a log that lost data', () => {
  it('is kept until the node has the log of a leader, and no file of others is deleted', async () => {
    const group = new Cluster({ nodes: 3 })
    group.start()
    await group.commit('before')
    for (const id of group.ids) group.kill(id)
    group.machine(1).damageLog()
    const foreign = ['raft-backup', 'snapshot-notes.tmp']
    for (const name of foreign) group.withDisk(1, (disk) => disk.openBlocking(`/quorum/${name}`, 'create'))
    group.start(1)
    await group.pause(1000)
    group.kill(1)
    group.start(1)
    await group.pause(11_000)
    expect(await group.files(1, '/quorum')).toContain('raft')
    expect(group.log.lines.at(-1)?.event).toContain('create the empty file /quorum/raft/accept-damaged-log')

    group.start(2, 3)
    await group.commit('after')
    await group.pause(100)
    const names = await group.files(1, '/quorum')
    expect(names).not.toContain('raft')
    expect(names).toEqual(expect.arrayContaining(foreign))
  })
})
