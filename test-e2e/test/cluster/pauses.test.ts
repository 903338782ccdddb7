// Pauses a node beyond its session timeout while clients write. After resuming, the node must not act as leader.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ClusterView, waitFor, withWire } from '../../src/harness/cluster/cluster-view.ts'
import { badLines } from '../../src/harness/cluster/log-lines.ts'
import { startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'
import { compare, KafkaJsWriter, longestGap, progress } from '../../src/harness/cluster/clients/writers.ts'
import { Wire } from '../../src/harness/cluster/clients/wire.ts'

/** The pause exceeds the broker session timeout of 9 s. */
const PAUSE_MS = 12_000
const NOT_LEADER = 6

/** The results of pausing a leader. */
interface Seen {
  readonly victim: number
  readonly newLeader: number
  /**
   * The old leader's responses to the requests sent while it was paused. `afterPause` covers those sent just after it
   * resumed. Both use connections opened before the pause.
   */
  readonly duringPause: readonly { request: string; error: number }[]
  readonly afterPause: readonly { request: string; error: number; offset?: number }[]
  readonly lost: readonly string[]
  readonly stale: readonly string[]
  /** The longest time without an acknowledgement for kafkajs. */
  readonly gapMs: number
  /** The time until the new leader acknowledged a write. */
  readonly writableMs: number
}

async function askAll(
  wires: readonly Wire[],
  topic: string,
  tag: string,
): Promise<{ request: string; error: number }[]> {
  const [one, all, read] = wires as [Wire, Wire, Wire]
  const answers = await Promise.all([
    one.produce(topic, `stale-${tag}-1`, { acks: 1 }),
    all.produce(topic, `stale-${tag}-all`, { acks: -1 }),
    read.fetch(topic, 0),
  ])
  return answers.map(({ error }, at) => ({ request: ['acks=1', 'acks=all', 'fetch'][at] as string, error }))
}

async function pauseLeader(cluster: Cluster, view: ClusterView, choose: 'leader' | 'controller'): Promise<Seen> {
  const topic = `paused-${choose}`
  const controller = await view.controller()
  const others = cluster.nodes.map(({ id }) => id).filter((id) => id !== controller)
  const replicas = choose === 'controller' ? [controller, ...others] : [...others, controller]
  const victim = replicas[0] as number
  await view.createTopic(topic, [replicas], { 'min.insync.replicas': '2' })
  await view.inSync(topic, 3)
  // Bootstrap from the nodes that will not be paused. kafkajs refreshes metadata only over existing connections, so it
  // needs a connection to a healthy node.
  const bootstrap = cluster.nodes.filter(({ id }) => id !== victim).map(({ port: at }) => `127.0.0.1:${at}`)
  const writer = await new KafkaJsWriter(bootstrap, topic, 500).leisurely().start()
  await progress(writer, 100)
  const { port } = cluster.node(victim)
  const before = await Promise.all([1, 2, 3, 4, 5, 6].map(() => Wire.open(port)))
  // Send a request on each connection, to make sure that the node has accepted them all before it is paused.
  for (const wire of before) expect((await wire.fetch(topic, 0)).error).toBe(0)

  const paused = performance.now()
  await cluster.node(victim).kill('SIGSTOP')
  view.silent.add(victim)
  const newLeader = await waitFor('another leader', 15_000, async () => {
    const { leader } = await view.partition(topic)
    return leader >= 0 && leader !== victim ? leader : null
  })
  await waitFor('a write to the new leader', 15_000, async () => {
    const { error } = await withWire(cluster.node(newLeader).port, (wire) => wire.produce(topic, 'direct'))
    return error === 0 ? true : null
  })
  const writableMs = performance.now() - paused
  // The paused process does not read these requests yet.
  const waiting = askAll(before.slice(0, 3), topic, 'asleep')
  await sleep(Math.max(0, PAUSE_MS - (performance.now() - paused)))
  await cluster.node(victim).kill('SIGCONT')
  const afterPause = await askAll(before.slice(3), topic, 'awake')
  const duringPause = await waiting
  view.silent.delete(victim)
  await view.inSync(topic, 3)
  await progress(writer, 50)
  const gapMs = longestGap(writer, paused)
  await writer.stop()
  for (const wire of before) wire.close()

  const { values } = await readBack(cluster.bootstrap, topic, 0)
  const { lost } = compare(writer.acknowledged, values, writer.prefix)
  const stale = values.filter((value) => value.startsWith('stale-'))
  return { victim, newLeader, duringPause, afterPause, lost, stale, gapMs, writableMs }
}

interface Paused {
  readonly cluster: Cluster
  readonly view: ClusterView
  readonly seen: Seen
}

const ROLES = ['leader', 'controller'] as const
const runs = new Map<string, Paused>()

// Both tests mostly wait, so run them at the same time.
beforeAll(() => Promise.all(ROLES.map((role) => run(role))))

async function run(role: (typeof ROLES)[number]): Promise<void> {
  const cluster = await startCluster(3)
  try {
    const view = new ClusterView(cluster)
    const seen = await pauseLeader(cluster, view, role)
    runs.set(role, { cluster, view, seen })
    process.stdout.write(
      `paused ${role}: writable again after ${seen.writableMs.toFixed(0)} ms, kafkajs without acknowledgement for ${seen.gapMs.toFixed(0)} ms\n`,
    )
  } catch (error) {
    await cluster.close()
    throw error
  }
}

afterAll(async () => {
  for (const { cluster } of runs.values()) await cluster.close()
})

describe.each(ROLES)('a paused %s', (choose) => {
  const paused = (): Paused => runs.get(choose) as Paused

  it('is replaced as leader during the pause', () => {
    expect(paused().seen.newLeader).not.toBe(paused().seen.victim)
  })

  it('returns NOT_LEADER to requests sent during the pause', () => {
    expect(paused().seen.duringPause.map(({ error }) => error)).toEqual([NOT_LEADER, NOT_LEADER, NOT_LEADER])
  })

  it('returns NOT_LEADER to requests sent just after the pause', () => {
    expect(paused().seen.afterPause.map(({ error }) => error)).toEqual([NOT_LEADER, NOT_LEADER, NOT_LEADER])
  })

  it('accepts none of these records', () => {
    expect(paused().seen.stale).toEqual([])
  })

  it('loses no acknowledged record', () => {
    expect(paused().seen.lost).toEqual([])
  })

  it('is in sync and a voter again', async () => {
    const { view, seen } = paused()
    await view.inSync(`paused-${choose}`, 3)
    expect((await view.ask((wire) => wire.quorum())).voters).toContain(seen.victim)
  })

  it('logs the pause', () => {
    const { cluster, seen } = paused()
    const events = cluster
      .node(seen.victim)
      .lines()
      .map(({ event }) => event)
    expect(events).toContain('this node was paused: not serving until the controller confirms its broker epoch')
  })

  it('all log lines are valid', () => {
    expect(badLines(paused().cluster)).toEqual([])
  })
})
