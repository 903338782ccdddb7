import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ACCEPT_DAMAGED_LOG, randomUuid, type Listener, type Uuid, type World } from '@millrace/base'
import { productionWorld } from '@millrace/runtime'
import { untilReal } from '@millrace/runtime/contract'
import { Hello } from '@millrace/rpc'
import { afterAll, describe, expect, it } from 'vitest'
import { createQuorum } from '../../src/quorum/quorum.ts'
import type { Leadership, Quorum } from '../../src/quorum/types.ts'
import { freePorts } from '../../../../node/testing/src/ports.ts'
import { halves, secondStep } from './stepwise.ts'

const directory = mkdtempSync(join(tmpdir(), 'quorum-'))
const encoder = new TextEncoder()
const decoder = new TextDecoder()

interface Running {
  readonly id: number
  readonly quorum: Quorum
  readonly applied: string[]
  leadership: Leadership
  stop(): Promise<void>
}

const directoryIds = new Map<number, Uuid>()
const clusterIds = new Map<number, Uuid>()

async function listen(world: World, port: number, quorum: Quorum): Promise<Listener> {
  return new Promise((resolve, reject) => {
    world.peers.listen(
      { host: '127.0.0.1', port },
      (hello, lane, stream) => quorum.accept(Hello.decode(hello), lane, stream),
      (error, listener) => (error === null ? resolve(listener) : reject(error)),
    )
  })
}

/** A duplicate node that runs with a copy of another node's configuration and disk. */
interface Copy {
  readonly directory: string
  readonly port: number
  /** Called when the duplicate node stops itself. */
  stopped(): void
}

async function start(id: number, ports: readonly number[], copy?: Copy): Promise<Running> {
  const world = productionWorld({
    logger: { level: 'silent' },
    exit: (code) => {
      if (copy === undefined) throw new Error(`node ${id} stopped itself with ${code}`)
      return copy.stopped() as never
    },
  })
  const port = copy?.port ?? ports[id - 1] ?? 0
  const directoryId = directoryIds.get(id) ?? randomUuid(world.random)
  directoryIds.set(id, directoryId)
  const applied: string[] = []
  const config = {
    nodeId: id,
    directoryId,
    address: { host: '127.0.0.1', port },
    voters: ports.map((port, at) => ({ id: at + 1, address: { host: '127.0.0.1', port } })),
    directory: copy?.directory ?? join(directory, `node-${id}`),
    clusterId: clusterIds.get(id) ?? null,
    electionTimeoutMs: 1000,
    heartbeatMs: 100,
    snapshotMaxBytes: 20_000,
  }
  const quorum = createQuorum(world, config, {
    clusterId: (clusterId) => void clusterIds.set(id, clusterId),
    committed: (_index, _term, payload) => {
      applied.push(decoder.decode(payload))
      return 1
    },
    restore: (snapshot) =>
      secondStep(() => {
        applied.splice(0, applied.length, ...(JSON.parse(decoder.decode(snapshot)) as string[]))
      }),
    takeSnapshot: () => halves(encoder.encode(JSON.stringify(applied))),
    leadership: (state) => (running.leadership = state),
  })
  const listener = await listen(world, port, quorum)
  const running: Running = {
    id,
    quorum,
    applied,
    leadership: { kind: 'other', term: -1, leader: null },
    stop: async () => {
      await new Promise((resolve) => quorum.stop(resolve))
      await new Promise((resolve) => listener.close(resolve))
    },
  }
  quorum.start()
  return running
}

describe('three members over gRPC and on LevelDB', () => {
  const members = new Map<number, Running>()
  let ports: readonly number[] = []
  const all = (): readonly Running[] => [...members.values()]
  const leader = (): Running | null => all().find(({ leadership }) => leadership.kind === 'leader') ?? null

  async function commit(text: string): Promise<void> {
    await untilReal(() => (leader()?.quorum.propose(encoder.encode(text)) ?? null) !== null, 'a taker')
    await untilReal(() => all().every(({ applied }) => applied.includes(text)), `${text} everywhere`)
  }

  afterAll(async () => {
    for (const member of all()) await member.stop()
    rmSync(directory, { recursive: true, force: true })
  })

  it('create a cluster, commit, take snapshots, transfer leadership, restart and replace a lost disk', async () => {
    ports = await freePorts(3)
    for (const id of [1, 2, 3]) members.set(id, await start(id, ports))
    await commit('first')

    const count = 2000
    for (let at = 0; at < count; at++) leader()?.quorum.propose(encoder.encode(`entry ${at} ${'x'.repeat(100)}`))
    await untilReal(() => all().every(({ applied }) => applied.length === count + 1), 'all of them')
    for (let at = 0; at < 50; at++) await commit(`one at a time ${at}`)
    expect(readdirSync(join(directory, 'node-1')).some((name) => name.endsWith('.mrsnap'))).toBe(true)

    const former = leader() as Running
    await former.stop()
    members.delete(former.id)
    await commit('handed over')
    members.set(former.id, await start(former.id, ports))
    await commit('restarted')

    const victim = all().find((member) => member !== leader()) as Running
    await victim.stop()
    members.delete(victim.id)
    rmSync(join(directory, `node-${victim.id}`), { recursive: true, force: true })
    directoryIds.delete(victim.id)
    clusterIds.delete(victim.id)
    members.set(victim.id, await start(victim.id, ports))
    await commit('wiped')
    const fresh = directoryIds.get(victim.id)
    await untilReal(
      () => leader()?.quorum.status.voters.some(({ directoryId }) => directoryId === fresh) ?? false,
      'the swap',
    )
    const expected = leader()?.applied
    for (const { applied } of all()) expect(applied).toEqual(expected)
    expect(new Set(clusterIds.values()).size).toBe(1)
  })

  it('stop a node that starts with a copy of the disk of one that runs', async () => {
    const [port = 0] = await freePorts(1)
    const copied = join(directory, 'copy')
    cpSync(join(directory, 'node-1'), copied, { recursive: true })
    let isStopped = false
    const copy = await start(1, ports, { directory: copied, port, stopped: () => (isStopped = true) })
    await untilReal(() => isStopped, 'the end of the copy')
    await copy.stop()
    await commit('without the copy')
    expect(copy.applied).not.toContain('without the copy')
  })

  it('keep their logs if all find them damaged, and go on with them when the operator accepts that', async () => {
    const ids = [1, 2, 3]
    const store = (id: number): string => join(directory, `node-${id}`, 'raft')
    const restart = async (change: (id: number) => void): Promise<void> => {
      for (const member of all()) await member.stop()
      for (const id of ids) change(id)
      for (const id of ids) members.set(id, await start(id, ports))
    }
    await restart((id) => rmSync(join(store(id), 'quorum-state')))
    await untilReal(() => all().every(({ quorum }) => quorum.raft?.role === 'learner'), 'new identities')
    await restart((id) => writeFileSync(join(store(id), ACCEPT_DAMAGED_LOG), ''))
    await commit('accepted')
    for (const { applied } of all()) expect(applied).toEqual(expect.arrayContaining(['first', 'without the copy']))
    const hasOneLog = (id: number): boolean =>
      readdirSync(join(store(id), '..')).every((name) => !name.startsWith('raft-'))
    await untilReal(() => ids.every(hasOneLog), 'the removal of the empty logs')
  })
})
