import type { ProgramPlan } from '../../workload/programs/plan.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import type { Plan } from '../plan/plan.ts'

/** Resolves with true if a reduced plan still violates the same invariant. */
export type StillFails = (plan: Plan) => Promise<boolean>

/**
 * Minimizes a plan that violates an invariant at `atUs`. A reduction is kept only if the same invariant is still
 * violated.
 *
 * It reduces, in order: the duration, the fault kinds, network and disk fault rates, small limits, clients and topics,
 * programs and their steps, and single faults (ddmin).
 */
export async function shrink(plan: Plan, atUs: number, stillFails: StillFails): Promise<Plan> {
  let best = plan
  const attempt = async (candidate: Plan): Promise<boolean> => {
    if (!(await stillFails(candidate))) return false
    best = candidate
    return true
  }
  if (atUs < best.horizonUs) await attempt(until(best, atUs))
  for (const kind of new Set(best.acts.map((action) => action.kind)))
    await attempt({ ...best, acts: best.acts.filter((action) => action.kind !== kind) })
  await attempt({ ...best, lost: [] })
  await attempt({ ...best, network: FAULTLESS_NETWORK })
  await attempt({ ...best, disk: FAULTLESS_DISK })
  await attempt({ ...best, nodes: best.nodes.map((node) => ({ ...node, driftPpm: 0, wallOffsetMs: 0 })) })
  await ddmin(Object.entries(best.limits ?? {}), (kept) => attempt({ ...best, limits: Object.fromEntries(kept) }))
  await reduceClients(() => best, attempt)
  await reducePrograms(() => best, attempt)
  const { consumers, queues, tiered, schedules, services, maintenance } = best
  if (consumers !== undefined)
    await ddmin(consumers.steps, (steps) => attempt({ ...best, consumers: { ...consumers, steps } }))
  if (queues !== undefined) await ddmin(queues.steps, (steps) => attempt({ ...best, queues: { ...queues, steps } }))
  if (tiered !== undefined) await ddmin(tiered.steps, (steps) => attempt({ ...best, tiered: { ...tiered, steps } }))
  if (schedules !== undefined)
    await ddmin(schedules.steps, (steps) => attempt({ ...best, schedules: { ...schedules, steps } }))
  if (services !== undefined)
    await ddmin(services.steps, (steps) => attempt({ ...best, services: { ...services, steps } }))
  if (maintenance !== undefined)
    await ddmin(maintenance.steps, (steps) => attempt({ ...best, maintenance: { ...maintenance, steps } }))
  const acts = await ddmin(best.acts, (kept) => attempt({ ...best, acts: kept }))
  await attempt({ ...best, acts })
  return best
}

/**
 * Shortens a plan by dropping the faults after the violation at `atUs`. The fault phase is kept until just after
 * `atUs`, so that recovery does not start before the violation occurs.
 */
function until(plan: Plan, atUs: number): Plan {
  return {
    ...plan,
    horizonUs: Math.min(plan.horizonUs, atUs + 1),
    acts: plan.acts.filter((action) => action.atUs <= atUs),
  }
}

async function reduceClients(current: () => Plan, attempt: (plan: Plan) => Promise<boolean>): Promise<void> {
  for (let count = 1; count < current().clients.count; count++)
    if (await attempt({ ...current(), clients: { ...current().clients, count } })) break
  for (const topic of current().clients.topics.slice(1)) {
    const { clients } = current()
    await attempt({
      ...current(),
      clients: { ...clients, topics: clients.topics.filter(({ name }) => name !== topic.name) },
    })
  }
}

/** Removes real-client programs, and then steps of the remaining programs. */
async function reducePrograms(current: () => Plan, attempt: (plan: Plan) => Promise<boolean>): Promise<void> {
  const programs = (): readonly ProgramPlan[] => current().clients.programs ?? []
  const tryThese = (some: readonly ProgramPlan[]): Promise<boolean> =>
    attempt({ ...current(), clients: { ...current().clients, programs: some } })
  await ddmin(programs(), tryThese)
  for (const { name, steps } of programs())
    await ddmin<ProgramPlan['steps'][number]>(steps, (some) =>
      tryThese(
        programs().map((program) => (program.name === name ? ({ ...program, steps: some } as ProgramPlan) : program)),
      ),
    )
}

/** Zeller's ddmin: removes chunks of the list as long as `fails` still returns true. The given list must fail. */
export async function ddmin<T>(
  items: readonly T[],
  fails: (items: readonly T[]) => Promise<boolean>,
): Promise<readonly T[]> {
  let kept = items
  let chunks = 2
  while (kept.length > 0) {
    const size = Math.ceil(kept.length / chunks)
    let removed = false
    for (let at = 0; at < kept.length; at += size) {
      const candidate = [...kept.slice(0, at), ...kept.slice(at + size)]
      if (!(await fails(candidate))) continue
      kept = candidate
      removed = true
      break
    }
    if (removed) chunks = Math.max(2, chunks - 1)
    else if (size === 1) break
    else chunks = Math.min(kept.length, chunks * 2)
  }
  return kept
}
