// Runs a real worker on a cluster whose topics reject some records. The worker must write all other records, report
// each failure, and keep running.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { json } from '@millrace/client'
import { type App, collect, type Stream, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { Random } from './random.ts'
import { connectionFor, LOG } from '../run/application.ts'

const DAY = 86_400_000
const MAX_BYTES = 8000
const SHAPES = ['copy', 'repartition', 'table', 'window', 'timer', 'polling'] as const
type Shape = (typeof SHAPES)[number]
type Configs = Readonly<Record<string, string>>

interface Order {
  readonly id: number
  readonly at: number
  readonly bytes: number
  readonly flaw: 'throws' | 'keyless' | 'large' | 'ahead' | 'old' | null
}

const LENIENT = {
  'max.message.bytes': '1000000',
  'cleanup.policy': 'delete',
  'message.timestamp.after.max.ms': `${100 * DAY}`,
  'message.timestamp.before.max.ms': `${100 * DAY}`,
}
/** The topic setting that rejects each kind of flawed record. */
const STRICT = {
  large: ['max.message.bytes', `${MAX_BYTES}`],
  keyless: ['cleanup.policy', 'compact'],
  ahead: ['message.timestamp.after.max.ms', '3600000'],
  old: ['message.timestamp.before.max.ms', `${DAY}`],
} as const

function configsOf(random: Random): Configs {
  return { ...LENIENT, ...Object.fromEntries(Object.values(STRICT).filter(() => random.chance(0.6))) }
}

/**
 * Returns two random configurations for a topic: one for when the worker starts, and one for when the records arrive.
 */
function settingsOf(random: Random): readonly [first: Configs, last: Configs] {
  const first = configsOf(random)
  return [first, random.chance(0.4) ? configsOf(random) : first]
}

function refuses(configs: Configs, { flaw }: Order): boolean {
  return flaw !== null && flaw !== 'throws' && configs[STRICT[flaw][0]] === STRICT[flaw][1]
}

function ordersOf(random: Random, shape: Shape): Order[] {
  const now = Date.now()
  const times = shape === 'window' || shape === 'timer' ? [] : (['ahead', 'old'] as const)
  const flaws = (['throws', 'keyless', 'large', ...times] as const).filter(() => random.chance(0.6))
  return Array.from({ length: 30 }, (_, id) => {
    const flaw = random.chance(0.3) ? (random.pick(flaws) ?? null) : null
    const at = now + (flaw === 'ahead' ? 3 * DAY : flaw === 'old' ? -3 * DAY : 0)
    return { id, at, flaw, bytes: flaw === 'large' ? MAX_BYTES : 1000 }
  })
}

interface Polls {
  count: number
  isOver: boolean
}

function programOf(name: string, shape: Shape, polls: Polls): App {
  const app = streams(name, { idle: '50ms' })
  const all = app.stream(`${name}-in`, { value: json<Order>(), at: ({ at }) => at }) as Stream<string, Order>
  if (shape === 'polling') poll(all, polls).to(`${name}-polled`)
  const orders = all.filter(({ id }) => id >= 0).map((order) => ({ ...order, text: 'x'.repeat(order.bytes) }))
  shaped(orders, shape)
    .map((order) => {
      if (order.flaw === 'throws') throw new Error('planned failure')
      return order
    })
    .keyBy(({ id, flaw }) => (flaw === 'keyless' ? null : `${id}`) as string)
    .to(`${name}-out`)
  return app
}

/** Builds a pipeline of the given shape. Every shape forwards each order exactly once. */
function shaped(orders: Stream<string, Order>, shape: Shape): Stream<string, Order> {
  if (shape === 'repartition') return orders.repartition('step')
  if (shape === 'table') return orders.toTable('step').changes() as Stream<string, Order>
  if (shape === 'window')
    return orders
      .window({ tumbling: '50ms' })
      .aggregate('step', { all: collect<Order>() }, { emit: 'onClose' })
      .flatMap(({ all }) => all)
  if (shape !== 'timer') return orders
  return orders.process('step', {
    state: { order: json<Order>() },
    onRecord(order, { state, timers, timestamp }) {
      state.order.set(order)
      timers.set('due', timestamp + 1.5 ** (order.id % 5))
    },
    onTimer: (_, { state }) => [state.order.get() as Order],
  })
}

/** Builds a pipeline whose timers start the next call before the previous one has completed. */
function poll(orders: Stream<string, Order>, polls: Polls): Stream<string, number> {
  return orders
    .filter(({ id }) => id < 0)
    .process('poll', {
      onRecord: (_, { timers }) => timers.set('poll', Date.now(), { clock: 'wall' }),
      *onTimer(_, { timers }) {
        if (!polls.isOver) timers.set('poll', Date.now() + 5, { clock: 'wall' })
        yield polls.count++
      },
    })
    .mapAsync((count) => sleep(150, count))
}

/** Runs a seed, and returns the problems found. Consecutive seeds cycle through the shapes. */
export async function faultsOnCluster(cluster: TestCluster, seed: number, timeoutMs = 90_000): Promise<string[]> {
  const random = new Random(seed)
  const name = `refusals${seed}`
  const shape = SHAPES[seed % SHAPES.length] as Shape
  const guarantee = random.pick(['exactlyOnce', 'atLeastOnce'] as const)
  const onError = random.pick(['skip', { deadLetter: `${name}-failed` }] as const)
  const settings = new Map([`${name}-out`, `${name}-failed`].map((topic) => [topic, settingsOf(random)]))
  const polls = { count: 0, isOver: false }
  const app = programOf(name, shape, polls)
  const { admin } = cluster.client
  const own = Array.from(settings, ([topic, [configs]]) => ({ name: topic, configs }))
  await admin.createTopics([{ name: `${name}-in`, configs: LENIENT }, ...own])
  const stateDir = await mkdtemp(join(tmpdir(), 'millrace-streams-'))
  const options = { log: LOG, stateDir, sessionTimeout: '60s', commitInterval: '20ms' } as const
  const worker = await app.run({ ...(await connectionFor(cluster, app, { onError })), ...options, guarantee, onError })
  let stopped: string | null = null
  worker.finished.catch((error: Error) => (stopped = `the worker has stopped: ${error.message}`))
  const until = async (poll: () => string | null | Promise<string | null>): Promise<void> => {
    for (const end = performance.now() + timeoutMs; ; await sleep(50)) {
      const problem = stopped ?? (await poll())
      if (problem === null) return
      if (stopped !== null || performance.now() > end) throw new Error(problem)
    }
  }
  try {
    await until(() => (worker.tasks.length > 0 && worker.tasks.every(isRunning) ? null : 'the tasks do not run'))
    const internal = app.describe('json').internalTopics.find((topic) => /-step(-order)?-[a-z]+$/.test(topic.name))
    const inner = { ...configsOf(random), 'cleanup.policy': internal?.config['cleanup.policy'] ?? '' }
    if (internal !== undefined) settings.set(internal.name, [{}, inner])
    for (const [topic, [first, last]] of settings) if (first !== last) await change(cluster, topic, last)
    const orders = ordersOf(random, shape)
    if (shape === 'polling') await send(cluster, name, [{ id: -1, at: Date.now(), bytes: 0, flaw: null }])
    await until(() => (shape !== 'polling' || polls.count > 2 ? null : 'no timer fires'))
    await send(cluster, name, orders)
    const out = settings.get(`${name}-out`)?.[1] ?? {}
    // Internal topics preserve any timestamp, so they reject only oversized records.
    const isLost = (order: Order): boolean => internal !== undefined && order.flaw === 'large' && refuses(inner, order)
    const good = orders.filter((order) => order.flaw !== 'throws' && !refuses(out, order) && !isLost(order))
    const letters = onError === 'skip' ? 0 : orders.length - good.length
    const mayRepeat = guarantee === 'atLeastOnce'
    // These orders may or may not be in the output. Without transactions, an order's result can be written before the
    // changelog rejects the matching state change.
    const unsure = mayRepeat && internal?.kind === 'changelog' ? orders.filter(isLost) : []
    await until(() => difference(cluster, { name, good, unsure, letters, mayRepeat }))
    return []
  } catch (error) {
    return [`${shape}, ${guarantee}, ${JSON.stringify(onError)}: ${(error as Error).message}`]
  } finally {
    polls.isOver = true
    await worker.close().catch(() => undefined)
    await rm(stateDir, { recursive: true, force: true })
  }
}

function isRunning({ state }: { readonly state: string }): boolean {
  return state === 'running'
}

async function send(cluster: TestCluster, name: string, orders: readonly Order[]): Promise<void> {
  const records = orders.map((order) => ({ key: `${order.id}`, value: JSON.stringify(order) }))
  await cluster.send(`${name}-in`, records)
}

/** Changes a topic's settings, and waits until the broker has applied them. */
async function change({ client: { admin } }: TestCluster, topic: string, configs: Configs): Promise<void> {
  await admin.alterTopicConfigs(topic, configs)
  while ((await admin.topicConfigs(topic)).some(({ name, value }) => (configs[name] ?? value) !== value))
    await sleep(10)
}

interface Expected {
  readonly name: string
  readonly good: readonly Order[]
  /** The orders that may or may not have a result. */
  readonly unsure: readonly Order[]
  readonly letters: number
  readonly mayRepeat: boolean
}

async function difference(
  cluster: TestCluster,
  { name, good, unsure, letters, mayRepeat }: Expected,
): Promise<string | null> {
  const results = await cluster.records(`${name}-out`, { value: json<Order>() })
  const all = results.map(({ value }) => value?.id ?? -1).filter((id) => !unsure.some((order) => order.id === id))
  const found = (mayRepeat ? [...new Set(all)] : all).sort((a, b) => a - b).join()
  const expected = good.map(({ id }) => id).join()
  if (found !== expected) return `the results are [${found}], not [${expected}]`
  const { length } = await cluster.records(`${name}-failed`)
  return length === letters || (mayRepeat && length > letters) ? null : `${length} dead letters, not ${letters}`
}
