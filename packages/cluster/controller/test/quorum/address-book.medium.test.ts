import { formatAddress, Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { DiskCopy } from '@millrace/sim-world'
import { describe, expect, inject, it, onTestFinished, vi } from 'vitest'
import { VoterChanges } from '../../src/quorum/voter-changes.ts'
import { Cluster } from './cluster.ts'

const INITIAL_VOTERS = [1, 2, 3]

/** Waits until the voters are exactly the running nodes, and every log has their advertised addresses. */
async function converge(group: Cluster): Promise<void> {
  const members = [...group.members.values()]
  const sorted = (items: readonly string[]): string => items.toSorted().join()
  const disks = sorted(members.map(({ machine }) => machine.directoryId))
  const addresses = sorted(members.map(({ id, config }) => `${id}@${formatAddress(config.address)}`))
  const agree = (): boolean =>
    members.every(
      ({ quorum: { status, controllers } }) =>
        sorted(status.voters.map(({ directoryId }) => directoryId)) === disks &&
        sorted(controllers.map(({ id, address }) => `${id}@${formatAddress(address)}`)) === addresses,
    )
  await group.until(agree, `the votes and addresses of ${addresses}`)
  await group.commit(`converged at ${group.schedule.nowUs}`)
}

/** Returns the nodes whose original address is dialed within the next few seconds. */
async function dialed(group: Cluster, ids: readonly number[]): Promise<readonly number[]> {
  const found = new Set<number>()
  const listeners = ids.map((id) => {
    const incarnation = group.schedule.newIncarnation(`reused machine ${id}`)
    const address = { host: `node-${id}`, port: 9000 + id }
    const refuse = (): { refused: string } => {
      found.add(id)
      return { refused: 'this machine has another use' }
    }
    group.network.peers(address.host, incarnation).listen(address, refuse, (error) => expect(error).toBeNull())
    return incarnation
  })
  await group.pause(4500)
  for (const incarnation of listeners) group.schedule.end(incarnation)
  return [...found]
}

async function add(group: Cluster, id: number): Promise<void> {
  expect(await group.add(id)).toBe('done')
}

async function remove(group: Cluster, id: number): Promise<void> {
  const voter = { id, directoryId: group.machine(id).directoryId }
  expect(await group.change({ kind: 'remove', voter, timeoutMs: 10_000 })).toBe('done')
  group.kill(id)
}

describe('the addresses of the controllers', () => {
  it('are in the log before any metadata', async () => {
    const group = new Cluster({ nodes: 3 })
    group.start()
    const { quorum, config } = await group.leads()
    expect(quorum.controllers).toEqual(config.voters)
  })

  it.each(['voters', 'bootstrap.servers'])(
    'are added to the log of an older release while a voter is down, with controller.quorum.%s',
    async (setting) => {
      let voters = INITIAL_VOTERS
      const group = new Cluster({
        nodes: 3,
        configured: () => voters,
        bootstrap: () => (voters.length > 0 ? [] : INITIAL_VOTERS),
      })
      const olderLeader = vi.spyOn(VoterChanges.prototype, 'tick').mockReturnValue(false)
      onTestFinished(() => olderLeader.mockRestore())
      group.start()
      await group.commit('before')
      expect(group.member(1).quorum.controllers).toEqual([])
      for (const id of INITIAL_VOTERS) group.kill(id)
      olderLeader.mockRestore()
      if (setting !== 'voters') voters = []
      group.start(1, 2)
      await group.commit('upgraded')
      group.wipe(3)
      group.start(3)
      await converge(group)
    },
  )

  it('are recorded when a single node grows through its settings', async () => {
    let voters = [1]
    const group = new Cluster({ nodes: 3, configured: () => voters })
    group.start(1)
    await group.commit('alone')
    group.kill(1)
    voters = INITIAL_VOTERS
    group.start()
    await converge(group)
    expect(group.member(3).applied).toContain('alone')
  })

  it.each([1, 1_000_000])(
    'are extended by the settings until an operator changes the voters (a snapshot every %i bytes)',
    async (snapshotMaxBytes) => {
      let voters = INITIAL_VOTERS
      const group = new Cluster({ nodes: 5, snapshotMaxBytes, configured: () => voters })
      group.start(...INITIAL_VOTERS)
      await group.commit('before')
      await group.pause(1000)
      for (const id of INITIAL_VOTERS) group.kill(id)
      voters = [...INITIAL_VOTERS, 4, 5]
      for (const ids of [INITIAL_VOTERS, [4], [5]]) {
        group.start(...ids)
        await converge(group)
      }
      expect(group.member(5).applied).toContain('before')
      await remove(group, 5)
      await converge(group)
      for (const id of [...INITIAL_VOTERS, 4]) group.kill(id)
      group.start()
      await group.commit('after')
      await group.pause(5000)
      expect(group.member(5).quorum.raft?.role).toBe('learner')
      expect(group.log.lines.filter(({ event }) => event.includes('quorum add-controller'))).toHaveLength(1)
    },
  )

  it('are not dialed by a cluster that is restored elsewhere, where the original may still run', async () => {
    let firstPort = 9000
    const group = new Cluster({ nodes: 3, port: (id) => firstPort + id })
    group.start()
    await group.commit('before')
    const backups = INITIAL_VOTERS.map((id) => group.machine(id).storage.copy() as DiskCopy)
    for (const id of INITIAL_VOTERS) group.kill(id)
    for (const backup of backups) backup.restore()
    firstPort = 9100
    for (const id of INITIAL_VOTERS) {
      group.start(id)
      expect(await dialed(group, INITIAL_VOTERS)).toEqual([])
    }
    await converge(group)
  })

  it('are not searched for by the last voter, whose bootstrap servers were removed', async () => {
    const group = new Cluster({
      nodes: 2,
      configured: (id) => (id === 1 ? [1] : []),
      bootstrap: (id) => (id === 1 ? [] : [1]),
    })
    group.start()
    await add(group, 2)
    await remove(group, 1)
    await converge(group)
    expect(await dialed(group, [1])).toEqual([])
  })
})

const firstSeed = Number(process.env['MILLRACE_SEED'] ?? 1)

it.each(Array.from({ length: 3 * inject('depth') }, (_, at) => firstSeed + at))(
  'new disks regain their votes and nobody dials removed controllers, whatever the settings list (seed %i)',
  async (seed) => {
    const draw = new Draw(new SeededRandom(`addresses ${seed}`))
    const files = new Map<number, { readonly voters: readonly number[]; readonly bootstrap: readonly number[] }>()
    const ports = new Map<number, number>()
    const group = new Cluster({
      nodes: 3,
      snapshotMaxBytes: draw.pick([100, 1_000_000]),
      configured: (id) => files.get(id)?.voters ?? INITIAL_VOTERS,
      bootstrap: (id) => files.get(id)?.bootstrap ?? [],
      port: (id) => ports.get(id) ?? 9000 + id,
    })
    const removed: number[] = []
    const running = (): number[] => [...group.members.keys()]
    const startEmpty = (id: number): void => {
      const named = [...removed, draw.pick(running())]
      files.set(id, draw.chance(50) ? { voters: named, bootstrap: [] } : { voters: [], bootstrap: named })
      group.wipe(id)
      group.start(id)
    }
    group.start()
    await converge(group)
    for (let step = 0; step < 8; step++) {
      const id = draw.chance(50) ? (await group.leads()).id : draw.pick(running())
      const operation = draw.pick(['restart', 'move', 'replace disk', 'replace node'])
      if (operation === 'replace node') {
        const added = INITIAL_VOTERS.length + removed.length + 1
        startEmpty(added)
        await add(group, added)
        await remove(group, id)
        removed.push(id)
      } else {
        group.kill(id)
        if (operation === 'move') ports.set(id, 9100 + step)
        if (operation === 'replace disk') startEmpty(id)
        else group.start(id)
      }
      await converge(group)
      await group.pause(100)
      expect(await dialed(group, removed), `after "${operation}" of node ${id}`).toEqual([])
    }
  },
)
