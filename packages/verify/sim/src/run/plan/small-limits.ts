import { Draw, LIMIT_TABLE, type LimitName, type LimitValues } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { Plan, SmallLimits } from './plan.ts'

const SMALL_PERCENT = 50
/** The shares of the table that a plan shrinks. With few small limits the others do not hide their effects. */
const SHARES_PERCENT = [15, 40, 80]
const SMALL_STACK_PERCENT = 50
/** A node needs about 70. */
const STACK_FRAMES = 128
const MIN_REQUEST_BUDGET = 1024
/**
 * The steady load of a lasting fault sends records faster than the slowed journal can write them one by one, or the slowed disk can read them
 * back. So these plans keep the limits on what shares one write, and the tail cache.
 */
const FOR_STEADY_LOAD: ReadonlySet<string> = new Set<keyof SmallLimits>([
  'journalGroupEntries',
  'journalGroupBytes',
  'journalBacklogBytes',
  'ioWindowBytes',
  'tailCacheBytes',
  'replicationWindowBytes',
  'pendingRequests',
  'pendingRequestBytes',
  'requestBudgetBytes',
])
/**
 * A crawling disk takes up to a second per call. If appends cannot share a journal write, or each needs a sync before
 * it, the commits of one transaction take longer than its program waits.
 */
const FOR_CRAWLING_DISK: ReadonlySet<string> = new Set<keyof SmallLimits>([
  'journalGroupEntries',
  'journalGroupBytes',
  'largeAppendBytes',
])

/** Gives half of all plans small limits. Each limit has random numbers of its own, so a new row of the table leaves the others as they are. Those of a scenario stay. */
export function withSmallLimits(plan: Plan): Plan {
  // The latency bounds hold for the limits of production.
  if (plan.busyDisks !== undefined) return plan
  const drawOf = (label: string): Draw => new Draw(new SeededRandom(`knobs/${plan.seed}/${label}`))
  const draw = drawOf('plan')
  // Consumer programs test the client, and small limits would only make the nodes slower.
  if (!draw.chance(SMALL_PERCENT) || (plan.consumers ?? plan.keepUp ?? plan.streams) !== undefined) return plan
  const percent = draw.pick(SHARES_PERCENT)
  const rows = { ...LIMIT_TABLE, requestBudgetBytes: { value: Infinity, min: MIN_REQUEST_BUDGET } }
  const values = Object.entries(rows).flatMap(([name, { value, min }]) => {
    if (plan.lasting?.isBusy === true && FOR_STEADY_LOAD.has(name)) return []
    if (plan.lasting?.kind === 'disk-crawls' && FOR_CRAWLING_DISK.has(name)) return []
    const own = drawOf(name)
    return own.chance(percent) ? [[name, drawSmall(own, min, Math.min(value / 2, maxReachable(name)))]] : []
  })
  const limits = { ...(Object.fromEntries(values) as SmallLimits), ...plan.limits }
  if (!draw.chance(SMALL_STACK_PERCENT)) return { ...plan, limits }
  // Readers that often jump to a time make the nodes go through their lists of segments.
  const clients = { ...plan.clients, rates: { moveMeanUs: 1_000_000, ...plan.clients.rates } }
  return { ...plan, clients, limits: { ...limits, stackFrames: STACK_FRAMES } }
}

/** A run does not reach a limit above this. */
function maxReachable(name: string): number {
  if (name.endsWith('Us')) return 30_000_000
  return /Bytes(PerLog)?$/.test(name) ? 65_536 : 8
}

/** Each order of magnitude is equally likely, and so is the minimum value itself. */
function drawSmall(draw: Draw, min: number, max: number): number {
  const bounds = [min]
  for (let bound = Math.max(2 * min, 1); bound <= max; bound *= 2) bounds.push(bound)
  const bound = draw.pick(bounds)
  return draw.between(Math.max(min, Math.ceil(bound / 2)), bound)
}

/** Those of the limits that are rows of the table. */
export function tableValues(limits: SmallLimits = {}): LimitValues {
  const rows = Object.entries(limits).filter(([name]) => Object.hasOwn(LIMIT_TABLE, name))
  return Object.fromEntries(rows) as Record<LimitName, number>
}

/** Describes the limits in one line. */
export function describeLimits(limits: SmallLimits): string {
  const values = Object.entries(limits).map(([name, value]) => `${name} ${value}`)
  return `small limits: ${values.join(', ') || 'none'}`
}
