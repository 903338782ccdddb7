import { expect, it } from 'vitest'
import { Cluster, type TestMember } from './cluster.ts'

async function started(options: ConstructorParameters<typeof Cluster>[0]) {
  const group = new Cluster(options)
  group.start()
  await group.commit('before')
  await group.pause(1_000)
  const leader = await group.leads()
  const [sick, well] = [...group.members.values()].filter((member) => member !== leader) as [TestMember, TestMember]
  const remove = (id: number) =>
    group.change({ kind: 'remove', voter: { id, directoryId: group.machine(id).directoryId }, timeoutMs: 5_000 })
  return { group, leader, sick, well, remove }
}

it('removes only the sick one of three voters while its disk is stalled', async () => {
  const { group, leader, sick, well, remove } = await started({ nodes: 3 })
  sick.machine.slowDisk(Infinity)
  await group.commit('without it', [leader, well])
  await group.pause(3_000)
  expect(leader.quorum.status.voters.find(({ id }) => id === sick.id)?.lastCaughtUpMs).toBe(-1)
  expect(await remove(well.id)).toBe('quorum-would-be-lost')
  expect(await remove(leader.id)).toBe('quorum-would-be-lost')
  expect(await remove(sick.id)).toBe('done')
})

it('does not count on a disk that began to hang while the log was idle', async () => {
  const { group, leader, sick, well, remove } = await started({ nodes: 3 })
  sick.machine.slowDisk(Infinity)
  expect(await remove(well.id)).toBe('quorum-would-be-lost')
  await group.commit('after', [leader, well])
})

it.each(['process', 'disk'])('does not add a second voter whose %s has just begun to hang', async (part) => {
  const { group, leader, sick } = await started({ nodes: 2, configured: () => [1] })
  if (part === 'disk') sick.machine.slowDisk(Infinity)
  else group.schedule.pause(sick.machine.incarnation!)
  expect(await group.add(2, 3_000)).toBe('not-caught-up')
  await group.commit('after', [leader])
})

it('removes a controller that died while it was regaining its vote', async () => {
  const { group, leader, sick, remove } = await started({ nodes: 3 })
  group.kill(sick.id)
  group.wipe(sick.id)
  group.start(sick.id)
  await group.until(() => leader.quorum.status.voters.length === 2, 'the removal of the old identity')
  group.kill(sick.id)
  await group.pause(3_000)
  expect([await remove(sick.id), await remove(sick.id)]).toEqual(['done', 'voter-not-found'])
  expect([...leader.quorum.controllerLevels.keys()]).not.toContain(sick.id)
})
