import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { runStepsAsync, type Steps, TimeSlicer } from '@millrace/base'
import {
  balanceSteps,
  type ClusterView,
  drainSteps,
  type Plan,
  rejectHidden,
  rejectStuck,
  stopAdvice,
  viewCluster,
  readQuorumStatus,
} from '@millrace/operations'
import type { Client } from '@millrace/client'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import type { Visitor } from '../../../visitors/visitor.ts'
import { PageError, type PageRequest } from '../../page.ts'

export type Purpose = { readonly kind: 'balance' } | { readonly kind: 'drain'; readonly broker: number }

/** A plan that was shown to a user. On confirmation, exactly this plan is executed. */
export interface ProposedPlan {
  readonly id: string
  readonly purpose: Purpose
  readonly madeMs: number
  readonly plan: Plan
  readonly view: ClusterView
  /** Whether a drained broker can be stopped, in a sentence; empty for other purposes. */
  readonly afterwards: string
}

export type Planning =
  | { readonly state: 'working' }
  | { readonly state: 'made'; readonly made: ProposedPlan }
  /** Why there is no plan. */
  | { readonly state: 'refused'; readonly message: string; readonly fix: string | null }

interface Entry {
  /** What the snapshot said about the cluster when planning began. */
  readonly basis: string
  untilMs: number
  readonly ended: Promise<void>
  planning: Planning
}

/** Planning yields after this long, because the console may share its event loop with a broker. */
const SLICE_MS = 10
const LONGEST_MS = 300_000
const VALID_MS = 600_000
/**
 * How long to cache a planning result that has no moves to execute. A result that was slow to compute is cached longer:
 * for the computation time multiplied by `REST`.
 */
const ANSWER_MS = 5_000
const REST = 10
/**
 * How long a page request waits for a plan to be computed. On a small cluster this is long enough to show the plan
 * without polling.
 */
const MAX_WAIT_MS = 500

/**
 * The cached plans, keyed by user and purpose. Users do not share plans, because a plan depends on what its user may
 * see.
 */
const plans = new WeakMap<Visitor, Map<string, Entry>>()

/**
 * Returns the plan for balancing the cluster or draining a broker. If planning is slow, it continues in the background
 * while the page polls.
 */
export async function planFor(
  { visitor, snapshot }: Pick<PageRequest, 'visitor' | 'snapshot'>,
  purpose: Purpose,
): Promise<Planning> {
  const own = plans.get(visitor) ?? new Map<string, Entry>()
  plans.set(visitor, own)
  const key = cacheKey(purpose)
  const known = own.get(key)
  const basis = basisOf(snapshot)
  const entry = known?.basis === basis && Date.now() < known.untilMs ? known : begin(visitor.client, purpose, basis)
  own.set(key, entry)
  await Promise.race([entry.ended, sleep(MAX_WAIT_MS)])
  return entry.planning
}

/** Summarizes what makes a plan stale. Sizes are left out, because they change all the time. */
function basisOf({ brokers }: ClusterSnapshot): string {
  return JSON.stringify(brokers.map(({ id, isRunning, isCordoned, replicas }) => [id, isRunning, isCordoned, replicas]))
}

/** Rejects a plan if a broker has come, gone or been cordoned since it was made. */
export async function checkBrokers({ admin }: Client, { view }: ProposedPlan): Promise<void> {
  const states = ({ brokers }: ClusterView): string =>
    JSON.stringify(brokers.map(({ id, isRunning, isOpen }) => [id, isRunning, isOpen]))
  if (states(await viewCluster(admin)) !== states(view)) throw tooOld()
}

/** Returns the cached plan that a form refers to, and removes it from the cache. */
export function takePlan(visitor: Visitor, purpose: Purpose, id: string | undefined): ProposedPlan {
  const own = plans.get(visitor)
  const planning = own?.get(cacheKey(purpose))?.planning
  own?.delete(cacheKey(purpose))
  if (planning?.state === 'made' && planning.made.id === id) return planning.made
  throw tooOld()
}

export function tooOld(): PageError {
  return new PageError(
    409,
    'This plan has expired, or the cluster has changed since.',
    'Nothing was moved. Go back: the page shows a new plan.',
  )
}

/** Discards a user's cached plans, which any reassignment makes stale. */
export function forgetPlans(visitor: Visitor): void {
  plans.delete(visitor)
}

function begin(client: Client, purpose: Purpose, basis: string): Entry {
  const signal = AbortSignal.timeout(LONGEST_MS)
  const startedMs = Date.now()
  const end = (planning: Planning): void => {
    const nowMs = Date.now()
    entry.planning = planning
    if (!canBegin(planning)) entry.untilMs = Math.min(entry.untilMs, nowMs + ANSWER_MS + REST * (nowMs - startedMs))
  }
  const ended = make(client, purpose, signal).then(
    (made) => end({ state: 'made', made }),
    (error: Error & { readonly fix?: string }) =>
      end(signal.aborted ? TOO_LARGE : { state: 'refused', message: error.message, fix: error.fix ?? null }),
  )
  const entry: Entry = { basis, untilMs: startedMs + VALID_MS, ended, planning: { state: 'working' } }
  return entry
}

function canBegin(planning: Planning): boolean {
  if (planning.state !== 'made') return false
  const { purpose, plan, view } = planning.made
  return view.moving.length === 0 && (plan.moves.length > 0 || purpose.kind === 'drain')
}

const TOO_LARGE: Planning = {
  state: 'refused',
  message: 'The cluster has too many partitions for a plan in the console.',
  fix: 'Use the command, which has no such limit.',
}

async function make(client: Client, purpose: Purpose, signal: AbortSignal): Promise<ProposedPlan> {
  const { admin } = client
  const view = await viewCluster(admin)
  const { brokers, partitions } = view
  const isDrain = purpose.kind === 'drain'
  if (isDrain) await rejectHidden(client, view, purpose.broker)
  const steps = isDrain ? drainSteps(purpose.broker, brokers, partitions) : balanceSteps(brokers, partitions)
  const plan = await inSlices(steps, signal)
  if (isDrain) rejectStuck(view, purpose.broker, plan)
  const afterwards = isDrain ? await afterwardsText(admin, purpose.broker) : ''
  return { id: randomUUID(), purpose, madeMs: Date.now(), plan, view, afterwards }
}

/** Returns a sentence that says whether the controller quorum allows stopping the drained broker now. */
export async function afterwardsText(admin: Client['admin'], id: number): Promise<string> {
  const { mayStop, warning } = stopAdvice(await readQuorumStatus(admin), id)
  return [mayStop && `Then broker ${id} can be stopped.`, warning].filter(Boolean).join(' ')
}

function inSlices<T>(steps: Steps<T>, signal: AbortSignal): Promise<T> {
  const slicer = new TimeSlicer(performance, SLICE_MS, () => sleep(SLICE_MS, undefined, { signal }))
  return runStepsAsync(steps, () => slicer.maybeYield())
}

function cacheKey(purpose: Purpose): string {
  return purpose.kind === 'balance' ? 'balance' : `drain ${purpose.broker}`
}
