import { describe, expect, it } from 'vitest'
import { Cluster, type TestMember } from './cluster.ts'

async function running(nodes: number, snapshotMaxBytes = 1_000_000): Promise<[Cluster, TestMember, ...TestMember[]]> {
  const group = new Cluster({ nodes, snapshotMaxBytes })
  group.start()
  await group.commit('before')
  const leader = await group.leads()
  return [group, leader, ...[...group.members.values()].filter((member) => member !== leader)]
}

function logged(group: Cluster, node: number, text: string): number {
  return group.log.lines.filter(({ event, fields }) => fields['node'] === node && event.includes(text)).length
}

describe('a disk that stalls', () => {
  it.each([
    ['hangs', Infinity],
    ['crawls', 3000],
  ])('makes the leader hand over if it %s, and is used again once it recovers', async (_, delayMs) => {
    const [group, sick, ...others] = await running(3)
    sick.machine.slowDisk(delayMs)
    group.propose(sick, 'stuck')
    await group.until(() => others.includes(group.leader as TestMember), 'another leader', 4000)
    await group.commit('without it', others)
    expect([sick, ...others].map(({ quorum }) => quorum.status.diskStalled)).toEqual([true, false, false])

    sick.machine.slowDisk(0)
    await group.until(() => !sick.quorum.status.diskStalled, 'a disk that is well')
    group.kill((await group.leads()).id)
    await group.commit('with it')
    expect(sick.applied).toEqual(['before', 'stuck', 'without it', 'with it'])
    expect([logged(group, sick.id, 'hangs or is very slow'), logged(group, sick.id, 'has recovered')]).toEqual([1, 1])
  })

  it('makes the leader hand over if only its snapshot hangs', async () => {
    const [group, sick, ...others] = await running(3, 100)
    sick.machine.slowDisk(Infinity, 'snapshot-')
    await group.commit('x'.repeat(200))
    await group.until(() => others.includes(group.leader as TestMember), 'another leader', 6000)
    expect(sick.quorum.status.diskStalled).toBe(true)
  })

  it('makes the leader hand over if a voter can catch up only from that disk', async () => {
    const [group, sick, well, away] = (await running(3, 100)) as [Cluster, TestMember, TestMember, TestMember]
    group.kill(away.id)
    for (let at = 0; at < 4; at++) {
      await group.commit(`${at} ${'x'.repeat(200)}`)
      await group.pause(50)
    }
    sick.machine.slowDisk(Infinity)
    group.propose(sick, 'stuck')
    group.start(away.id)
    await group.until(() => group.leader === well, 'another leader', 6000)
    await group.commit('without it', [well, group.member(away.id)])
    expect(group.member(away.id).restores).toBe(1)
  })

  it('keeps a follower from being elected and from collecting entries', async () => {
    const [group, leader, sick, ...others] = await running(5)
    sick?.machine.slowDisk(Infinity)
    for (let at = 0; at < 40; at++) await group.commit(`x${at}`, others)
    await group.pause(3000)
    expect(sick?.quorum.raft?.lastIndex).toBeLessThan(25)
    group.kill(leader.id)
    await group.commit('after', others)
    expect(sick?.quorum.raft).toMatchObject({ role: 'follower', term: group.leader?.leadership.term })
  })

  it.each([1, 2])('leaves the leadership where it is if %i voters cannot do without that disk', async (nodes) => {
    const [group, sick] = await running(nodes)
    const notifications = sick.notifications.length
    sick.machine.slowDisk(5000)
    for (const text of ['a', 'b']) await group.commit(text)
    expect([sick.notifications.length, sick.quorum.status.diskStalled]).toEqual([notifications, true])
  })

  it('on all voters causes no election, and does not prevent one', async () => {
    const [group, leader] = await running(3)
    const notifications = leader.notifications.length
    for (const { machine } of group.members.values()) machine.slowDisk(2500)
    for (const text of ['a', 'b', 'c']) await group.commit(text)
    expect(leader.notifications).toHaveLength(notifications)
    group.kill(leader.id)
    await group.commit('after')
  })

  it('is not assumed after a pause of the process', async () => {
    const [group, only] = await running(1)
    group.propose(only, 'x')
    only.machine.stall(20_000_000)
    await group.commit('after')
    expect(logged(group, only.id, 'hangs')).toBe(0)
  })
})

describe('a confirmation of the leadership', () => {
  it('reaches a leader with a majority, but not one that is cut off', async () => {
    const [group, old, ...others] = await running(3)
    await group.answer<void>((done) => old.machine.call(() => old.quorum.confirm(done)))
    let isConfirmed = false
    old.machine.call(() => old.quorum.confirm(() => (isConfirmed = true)))
    group.connect(
      old.id,
      others.map(({ id }) => id),
      false,
    )
    await group.pause(1000)
    await group.commit('after', others)
    group.connect(
      old.id,
      others.map(({ id }) => id),
      true,
    )
    await group.commit('again')
    expect(isConfirmed).toBe(false)
  })
})

describe('links that stay cut', () => {
  type Links = (leader: number, a: number, b: number) => readonly (readonly [from: number, to: number])[]
  const CUTS: Record<string, Links> = {
    'between the leader and a follower': (leader, a) => [
      [leader, a],
      [a, leader],
    ],
    'from the leader to a follower': (leader, a) => [[leader, a]],
    'from a follower to the leader': (leader, a) => [[a, leader]],
    'between the followers': (_, a, b) => [
      [a, b],
      [b, a],
    ],
    'from all to the leader': (leader, a, b) => [
      [a, leader],
      [b, leader],
    ],
    'from the leader to all': (leader, a, b) => [
      [leader, a],
      [leader, b],
    ],
  }

  it.each(Object.entries(CUTS))('%s leave one leader that commits', async (_, links) => {
    const [group, first, a, b] = await running(3)
    for (const [from, to] of links(first.id, a?.id as number, b?.id as number))
      group.network.cut(`node-${from}`, `node-${to}`)
    await group.pause(2000)
    const leader = await group.leads()
    const { term } = leader.leadership
    await group.pause(10_000)
    await group.commit('after', [leader])
    const leaders = [...group.members.values()].filter(({ leadership }) => leadership.kind === 'leader')
    expect(leaders.map(({ id, leadership }) => [id, leadership.term])).toEqual([[leader.id, term]])
  })
})

it('an election timeout below the heartbeat interval does not depose the leader', async () => {
  const group = new Cluster({ nodes: 3, electionTimeoutMs: 1 })
  group.start()
  await group.commit('before')
  const { term } = group.member(1).quorum.status
  await group.pause(3000)
  expect(group.member(1).quorum.status.term).toBe(term)
})
