import { crc32 } from 'node:zlib'
import { Hello } from '@millrace/rpc'
import { describe, expect, it } from 'vitest'
import { Cluster, helloOf, type TestMember } from './cluster.ts'

function voterIds(member: TestMember): readonly number[] {
  return member.quorum.status.voters.map(({ id }) => id).toSorted((a, b) => a - b)
}

function content(of: Cluster, id: number, path: string): Uint8Array {
  return of.withDisk(id, (disk) => {
    const file = disk.openBlocking(path, 'read')
    const bytes = new Uint8Array(file.size)
    file.readBlocking(0, bytes)
    return bytes
  })
}

function write(of: Cluster, id: number, path: string, bytes: Uint8Array): void {
  of.withDisk(id, (disk) => disk.openBlocking(path, 'create').appendBlocking([bytes]))
}

/** Changes one byte in the middle of a file. */
function flip(of: Cluster, id: number, path: string): void {
  const bytes = content(of, id, path)
  const middle = bytes.length >> 1
  bytes[middle] = (bytes[middle] as number) ^ 1
  write(of, id, path, bytes)
}

function futureSnapshot(): Uint8Array {
  const file = new Uint8Array(40)
  file.set(new TextEncoder().encode('mrsnap'))
  file[7] = 2
  new DataView(file.buffer).setUint32(8, crc32(file.subarray(0, 8)))
  return file
}

function unknownNodeHello(): Uint8Array {
  return Hello.encode(helloOf(2, 'AAAAAAAAAAAAAAAAAAAAAg', { version: 1, blank: true }))
}

describe('a quorum of three', () => {
  it('elects one leader, and every member applies what it commits in the same order', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    const leader = await three.leads()
    for (let at = 0; at < 50; at++) expect(three.propose(leader, `x${at}`)).not.toBeNull()
    await three.commit('the last')
    const expected = [...Array.from({ length: 50 }, (_, at) => `x${at}`), 'the last']
    for (const member of three.members.values()) expect(member.applied).toEqual(expected)
    expect(new Set([...three.members.values()].map((member) => member.quorum.clusterId)).size).toBe(1)
  })

  it('refuses proposals on nodes that are not the leader', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    const leader = await three.leads()
    const follower = [...three.members.values()].find((member) => member !== leader) as TestMember
    expect(three.propose(follower, 'no')).toBeNull()
    await three.until(() => follower.leadership.kind === 'other' && follower.leadership.leader === leader.id, 'a hint')
  })

  it('replaces a leader that is killed, and keeps what was committed', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    const first = await three.leads()
    await three.commit('before')
    three.kill(first.id)
    const second = await three.leads()
    expect(second.id).not.toBe(first.id)
    await three.commit('after')
    for (const member of three.members.values()) expect(member.applied).toEqual(['before', 'after'])
    three.start(first.id)
    await three.until(() => three.member(first.id).applied.length === 2, 'the old leader to catch up')
    expect(three.member(first.id).applied).toEqual(['before', 'after'])
  })

  it('restarts with its data and passes on every entry once per start', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    await three.leads()
    for (let at = 0; at < 20; at++) await three.commit(`x${at}`)
    const id = three.member(1).quorum.clusterId
    for (const node of three.ids) three.kill(node)
    three.start()
    await three.commit('again')
    for (const member of three.members.values()) {
      expect(member.applied).toEqual([...Array.from({ length: 20 }, (_, at) => `x${at}`), 'again'])
      expect(member.quorum.clusterId).toBe(id)
    }
  })

  it('reports its leadership only after all earlier entries were applied', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    await three.leads()
    for (let at = 0; at < 10; at++) await three.commit(`x${at}`)
    for (const node of three.ids) three.kill(node)
    const applied: number[] = []
    three.start()
    for (const member of three.members.values()) {
      const push = member.notifications.push.bind(member.notifications)
      member.notifications.push = (state): number => {
        if (state.kind === 'leader') applied.push(member.applied.length)
        return push(state)
      }
    }
    await three.leads()
    expect(applied.every((count) => count === 10)).toBe(true)
    expect(applied.length).toBeGreaterThan(0)
  })

  it('transfers the leadership before it stops', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    const first = await three.leads()
    await three.commit('x')
    const { term } = first.quorum.status
    await three.stop(first)
    const second = await three.leads()
    expect(second.leadership.term).toBe(term + 1)
    expect(first.notifications.at(-1)).toMatchObject({ kind: 'other', term: term + 1 })
  })

  it('lets a disconnected leader step down and discards its uncommitted proposals', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    const first = await three.leads()
    await three.commit('before')
    const others = three.ids.filter((id) => id !== first.id)
    three.connect(first.id, others, false)
    expect(three.propose(first, 'lost')).not.toBeNull()
    await three.until(() => first.leadership.kind === 'other', 'the disconnected leader to step down')
    await three.until(() => others.some((id) => three.member(id).leadership.kind === 'leader'), 'another leader')
    three.connect(first.id, others, true)
    await three.commit('after')
    for (const member of three.members.values()) expect(member.applied).toEqual(['before', 'after'])
  })
})

describe('the creation of a cluster', () => {
  it('happens at once with one voter', async () => {
    const one = new Cluster({ nodes: 1 })
    one.start()
    await one.commit('x')
    expect(one.member(1).quorum.clusterId).toBe(one.machine(1).clusterId)
    one.kill(1)
    one.start()
    await one.commit('y')
    expect(one.member(1).applied).toEqual(['x', 'y'])
  })

  it('waits while a configured voter is missing', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start(1, 2)
    await three.pause(800)
    expect(three.leader).toBeNull()
    expect(three.member(1).quorum.clusterId).toBeNull()
    three.start(3)
    await three.commit('x')
    expect(voterIds(await three.leads())).toEqual([1, 2, 3])
  })

  it('survives a crash of all nodes at any moment', async () => {
    for (let delayMs = 0; delayMs < 24; delayMs += 3) {
      const three = new Cluster({ nodes: 3 })
      three.start()
      await three.pause(delayMs)
      for (const id of three.ids) three.kill(id)
      three.start()
      await three.commit('x')
      expect(new Set(three.ids.map((id) => three.machine(id).clusterId)).size).toBe(1)
    }
  })

  it('is completed without the first node, which loses its disk early', async () => {
    const three = new Cluster({ nodes: 3 })
    three.onFormed = (): void => {
      if (three.members.has(1) && three.machine(2).clusterId !== null && three.machine(3).clusterId !== null)
        three.kill(1)
    }
    three.start()
    await three.until(() => !three.members.has(1), 'the beginning')
    const clusterId = three.machine(2).clusterId
    three.wipe(1)
    three.start(1)
    three.onFormed = (): void => {}
    await three.commit('x')
    expect(three.machine(1).clusterId).toBe(clusterId)
  })

  it('includes one of the first voters that starts much later', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    // Nodes 1 and 2 have joined. Node 3 is killed before its first write is done.
    await three.until(() => three.machine(1).clusterId !== null, 'the beginning')
    three.kill(3)
    await three.commit('x')
    three.start(3)
    await three.commit('y')
    const leader = await three.leads()
    expect(leader.quorum.status.voters.find(({ id }) => id === 3)?.directoryId).toBe(three.machine(3).directoryId)
  })
})

describe('a voter that is added later', () => {
  it('joins as a learner and then becomes a voter', async () => {
    let grown = false
    const three = new Cluster({ nodes: 3, configured: () => (grown ? [1, 2, 3] : [1]) })
    three.start(1)
    await three.commit('alone')
    three.kill(1)
    grown = true
    three.start()
    await three.until(() => three.leader?.quorum.status.voters.length === 3, 'three voters')
    await three.commit('together')
    for (const member of three.members.values()) expect(member.applied).toEqual(['alone', 'together'])
    three.kill(1)
    await three.commit('without the first')
  })
})

describe('a voter that lost its disk', () => {
  it('comes back as a learner and replaces its old identity', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    await three.leads()
    await three.commit('before')
    const victim = three.ids.find((id) => id !== three.leader?.id) as number
    const former = three.machine(victim).directoryId
    three.kill(victim)
    three.wipe(victim)
    three.start(victim)
    const fresh = three.machine(victim).directoryId
    const swapped = (): boolean =>
      three.leader?.quorum.status.voters.some((voter) => voter.directoryId === fresh) ?? false
    await three.until(swapped, 'the swap')
    const status = (await three.leads()).quorum.status
    expect(status.voters.map(({ id }) => id).toSorted((a, b) => a - b)).toEqual([1, 2, 3])
    expect(status.voters.some((voter) => voter.directoryId === former)).toBe(false)
    expect(status.learners).toEqual([])
    await three.commit('after')
    // Check that the new voter counts, by committing while another voter is down.
    const other = three.ids.find((id) => id !== victim && id !== three.leader?.id) as number
    three.kill(other)
    await three.commit('with the new voter')
    expect(three.member(victim).applied).toEqual(['before', 'after', 'with the new voter'])
  })

  it('is replaced even if it was the leader', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    const leader = await three.leads()
    await three.commit('before')
    three.kill(leader.id)
    three.wipe(leader.id)
    three.start(leader.id)
    await three.commit('after')
    const fresh = three.machine(leader.id).directoryId
    await three.until(
      () => three.leader?.quorum.status.voters.some((voter) => voter.directoryId === fresh) ?? false,
      'the swap',
    )
    expect(three.member(leader.id).applied).toEqual(['before', 'after'])
  })

  it('gets a new identity if only its log is damaged', async () => {
    const three = new Cluster({ nodes: 3 })
    three.start()
    await three.leads()
    await three.commit('before')
    const victim = three.ids.find((id) => id !== three.leader?.id) as number
    three.kill(victim)
    three.machine(victim).damageLog()
    three.start(victim)
    await three.commit('after')
    const old = three.machine(victim).directoryId
    const renewed = (): boolean => {
      const voters = three.leader?.quorum.status.voters ?? []
      return voters.length === 3 && voters.every(({ directoryId }) => directoryId !== old)
    }
    await three.until(renewed, 'the new identity')
    expect(three.member(victim).applied).toEqual(['before', 'after'])
    // The node must keep its new identity after a restart.
    const identity = three.leader?.quorum.status.voters.find(({ id }) => id === victim)?.directoryId
    three.kill(victim)
    three.start(victim)
    await three.commit('kept')
    expect((await three.leads()).quorum.status.voters.find(({ id }) => id === victim)?.directoryId).toBe(identity)
  })

  it('refuses to start if it was the only one', async () => {
    const one = new Cluster({ nodes: 1 })
    one.start()
    await one.commit('x')
    one.kill(1)
    one.machine(1).damageLog()
    one.start()
    await one.until(() => one.member(1).fatal !== null, 'the refusal')
    expect(String(one.member(1).fatal?.cause)).toContain('the only controller lost data of the metadata log')
  })
})

describe('snapshots', () => {
  /** Commits sixty entries and waits until every running member has two snapshots. */
  const fill = async (three: Cluster, from = 0): Promise<void> => {
    for (let at = from; at < 60; at++) await three.commit(`${at} ${'x'.repeat(200)}`)
    await three.pause(50)
    for (const id of three.members.keys()) {
      for (let left = 200; left > 0 && (await snapshots(three, id)).length !== 2; left--) await three.pause(50)
      expect(await snapshots(three, id)).toHaveLength(2)
    }
  }
  /** Lists a node's snapshot files, after letting disk operations from before a crash finish. */
  const snapshots = async (three: Cluster, id: number): Promise<readonly string[]> => {
    await three.pause(5)
    return (await three.files(id, '/quorum')).filter((name) => /^snapshot.*(?<!\.tmp)$/.test(name))
  }

  it('are taken as the log grows; two are kept, and a restart begins with the newest', async () => {
    const three = new Cluster({ nodes: 3, snapshotMaxBytes: 2000 })
    three.start()
    await three.leads()
    await fill(three)
    three.kill(1)
    three.start(1)
    await three.commit('after')
    expect(three.member(1).restores).toBe(1)
    expect(three.member(1).applied.length).toBe(61)
  })

  it('are sent to a member that needs entries which were removed', async () => {
    const three = new Cluster({ nodes: 3, snapshotMaxBytes: 2000 })
    three.start()
    await three.leads()
    const away = three.ids.find((id) => id !== three.leader?.id) as number
    three.kill(away)
    await fill(three)
    three.start(away)
    await three.commit('after')
    expect(three.member(away).restores).toBe(1)
    expect(three.member(away).applied.length).toBe(61)
  })

  it('are sent to a member that lost its disk', async () => {
    const three = new Cluster({ nodes: 3, snapshotMaxBytes: 2000 })
    three.start()
    await three.leads()
    await fill(three)
    const victim = three.ids.find((id) => id !== three.leader?.id) as number
    three.kill(victim)
    three.wipe(victim)
    three.start(victim)
    await three.commit('after')
    const fresh = three.machine(victim).directoryId
    await three.until(
      () => three.leader?.quorum.status.voters.some((voter) => voter.directoryId === fresh) ?? false,
      'the swap',
    )
    expect(three.member(victim).applied.length).toBe(61)
  })

  it('are fetched at the configured address from a leader that announces a name which others do not know', async () => {
    const three = new Cluster({ nodes: 3, snapshotMaxBytes: 2000 })
    const start = (id: number): void => {
      three.start(id)
      const { config } = three.member(id)
      Object.assign(config, { address: { ...config.address, host: `own-name-${id}` } })
    }
    for (const id of [1, 2, 3]) start(id)
    for (let at = 0; at < 30; at++) await three.commit(`${at} ${'x'.repeat(200)}`)
    const victim = three.ids.find((id) => id !== three.leader?.id) as number
    three.kill(victim)
    three.wipe(victim)
    start(victim)
    await three.commit('after')
    expect(three.member(victim).restores).toBe(1)
  })

  it('are used after a crash between the fetch and the restart of the log', async () => {
    const three = new Cluster({ nodes: 3, snapshotMaxBytes: 2000 })
    three.start()
    await three.leads()
    const away = three.ids.find((id) => id !== three.leader?.id) as number
    const other = three.ids.find((id) => id !== three.leader?.id && id !== away) as number
    for (const text of ['a', 'b', 'c']) await three.commit(text)
    three.kill(away)
    await fill(three, 3)
    const newest = (await snapshots(three, other)).at(-1) as string
    write(three, away, `/quorum/${newest}`, content(three, other, `/quorum/${newest}`))
    three.start(away)
    await three.commit('after')
    expect(three.member(away).restores).toBe(1)
    expect(three.member(away).applied.length).toBe(61)
  })

  it('are replaced by the one before and the log if they are damaged', async () => {
    const three = new Cluster({ nodes: 3, snapshotMaxBytes: 2000 })
    three.start()
    await three.leads()
    await fill(three)
    three.kill(1)
    const newest = (await snapshots(three, 1)).at(-1) as string
    flip(three, 1, `/quorum/${newest}`)
    three.start(1)
    await three.commit('after')
    expect(three.member(1).restores).toBe(1)
    expect(three.member(1).applied.length).toBe(61)
    expect(await snapshots(three, 1)).toContain(`${newest}.damaged`)
  })

  it.each<[string, (of: Cluster, id: number, path: string) => void]>([
    ['has a wrong byte', flip],
    ['is empty', (of, id, path) => write(of, id, path, new Uint8Array(0))],
    ['was moved away', (of, id, path) => of.withDisk(id, (disk) => disk.renameBlocking(path, '/quorum/elsewhere'))],
    ['cannot be read', (of, id, path) => of.machine(id).storage.corrupt(path, 'unreadable')],
  ])('are written again by a running leader if the one that a node needs %s', async (_, damage) => {
    const two = new Cluster({ nodes: 2, snapshotMaxBytes: 100, configured: () => [1] })
    two.start(1)
    for (const text of ['a', 'b', 'c']) {
      await two.commit(text.repeat(200))
      await two.pause(100)
    }
    damage(two, 1, `/quorum/${(await snapshots(two, 1)).at(-1)}`)
    two.start(2)
    await two.until(() => two.member(2).applied.length === 3, 'the metadata at the new node', 3000)
    expect(two.log.lines.filter(({ event }) => event.includes('a new one is written'))).toHaveLength(1)
  })

  it('leave no file if they cannot be written', async () => {
    const one = new Cluster({ nodes: 1, snapshotMaxBytes: 100 })
    one.start()
    await one.leads()
    one
      .machine(1)
      .storage.setPersistentFault({ affects: (path) => path.includes('snapshot-'), extraUs: 0, fails: 'sync' })
    await one.commit('x'.repeat(200))
    await one.until(() => one.log.lines.some(({ event }) => event.includes('cannot write a snapshot')), 'the failure')
    await one.pause(100)
    expect((await one.files(1, '/quorum')).filter((name) => name.endsWith('.tmp'))).toEqual([])
  })

  it('are fetched again, with a new identity, if all are damaged', async () => {
    const three = new Cluster({ nodes: 3, snapshotMaxBytes: 2000 })
    three.start()
    await three.leads()
    await fill(three)
    const victim = three.ids.find((id) => id !== three.leader?.id) as number
    three.kill(victim)
    for (const name of await snapshots(three, victim)) flip(three, victim, `/quorum/${name}`)
    three.start(victim)
    await three.commit('after')
    expect(three.member(victim).applied.length).toBe(61)
  })

  it('prevent the start, with a reason, if they are of a newer version', async () => {
    const three = new Cluster({ nodes: 3, snapshotMaxBytes: 2000 })
    three.start()
    await three.leads()
    await fill(three)
    three.kill(2)
    const newest = (await snapshots(three, 2)).at(-1) as string
    write(three, 2, `/quorum/${newest}`, futureSnapshot())
    three.start(2)
    await three.until(() => three.member(2).fatal !== null, 'the refusal')
    expect(String(three.member(2).fatal?.cause)).toContain('format version 2, which this release cannot read')
  })
})

describe('an unknown node', () => {
  it('is refused with a clear message if it belongs to another cluster', async () => {
    const one = new Cluster({ nodes: 2, configured: (id) => [id] })
    one.start()
    await one.until(() => one.machine(1).clusterId !== null && one.machine(2).clusterId !== null, 'two clusters')
    one.kill(1)
    one.kill(2)
    const both = new Cluster({ nodes: 2, after: one })
    both.start()
    const notifications = (): boolean => both.log.lines.some(({ event }) => event.includes('belongs to cluster'))
    await both.until(notifications, 'the refusal')
    // Both clusters keep running independently.
    await both.until(() => [1, 2].every((id) => both.member(id).leadership.kind === 'leader'), 'both leaders')
    expect(both.member(1).quorum.clusterId).not.toBe(both.member(2).quorum.clusterId)
  })

  it('is refused while there is no cluster, because each could create one', async () => {
    const three = new Cluster({ nodes: 2, configured: (id) => (id === 1 ? [1, 3] : [1, 2]) })
    three.start()
    const notifications = (): boolean =>
      three.log.lines.some(({ event }) => event.includes('not in controller.quorum.voters'))
    const stranger = three.schedule.newIncarnation('stranger')
    three.network.peers('stranger', stranger).open({ host: 'node-1', port: 9001 }, 'control', unknownNodeHello(), {
      opened: () => {},
      frame: () => {},
      drained: () => {},
      closed: () => {},
    })
    await three.until(notifications, 'the refusal')
    expect([1, 2].map((id) => three.member(id).quorum.clusterId)).toEqual([null, null])
  })
})
