import { describe, expect, it } from 'vitest'
import type { Action } from '../../../src/run/plan/action.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../../../src/run/plan/faultless.ts'
import type { Plan } from '../../../src/run/plan/plan.ts'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { ddmin, shrink } from '../../../src/run/seeds/shrink.ts'

const breaks = (atUs: number): Action => ({ kind: 'break', atUs, from: 'node1', to: 'node2' })
const acts = Array.from({ length: 37 }, (_, at) => breaks(at))

describe('shrinking a plan', () => {
  it('keeps exactly the actions that are needed together', async () => {
    const needed = [acts[3], acts[19], acts[36]] as Action[]
    const kept = await ddmin(acts, async (some) => needed.every((action) => some.includes(action)))
    expect(kept).toEqual(needed)
  })

  it('keeps nothing when nothing is needed', async () => {
    expect(await ddmin(acts, async () => true)).toEqual([])
  })

  it('keeps everything when everything is needed', async () => {
    expect(await ddmin(acts, async (some) => some.length === acts.length)).toEqual(acts)
  })

  it('drops kinds of faults, rates, clients and what comes after the violation', async () => {
    const plan = { ...drawPlan(busySeed()), lost: [1] }
    const [first] = plan.acts.filter(({ kind }) => kind === 'kill') as [Action]
    const fails = async (candidate: Plan): Promise<boolean> => candidate.acts.some(({ atUs }) => atUs === first.atUs)
    const small = await shrink(plan, first.atUs + 5, fails)
    expect(small.acts).toEqual([first])
    expect(small.horizonUs).toBe(first.atUs + 6)
    expect(small.network).toEqual(FAULTLESS_NETWORK)
    expect(small.disk).toEqual(FAULTLESS_DISK)
    expect(small.clients.count).toBe(1)
    expect(small.clients.topics).toHaveLength(1)
    expect(small.lost).toEqual([])
  })
})

it('drops programs with the real client, and their steps', async () => {
  const plan = drawPlan(1, 'real-clients')
  const needed = plan.clients.programs?.find(({ kind }) => kind === 'producer')?.steps[7]
  const has = ({ clients }: Plan): boolean =>
    clients.programs?.some(({ steps }) => steps.some((step) => JSON.stringify(step) === JSON.stringify(needed))) ===
    true
  const { clients } = await shrink(plan, plan.horizonUs, async (candidate) => has(candidate))
  expect(clients.programs?.map(({ steps }) => steps)).toEqual([[needed]])
})

/** Finds a seed whose plan has kills as well as other faults. */
function busySeed(): number {
  for (let seed = 1; ; seed++) {
    const kinds = drawPlan(seed).acts.map(({ kind }) => kind)
    if (kinds.includes('kill') && new Set(kinds).size > 3) return seed
  }
}
