import { readNodeConfig } from '@millrace/server'
import { describe, expect, it } from 'vitest'
import { FAULT_KINDS, OPERATION_KINDS, describeAction } from '../../../src/run/plan/action.ts'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { lowestMinInSync } from '../../../src/run/plan/plan.ts'
import { formatProperties } from '../../../src/run/cluster/node-properties.ts'
import { SCENARIO_NAMES } from '../../../src/run/scenarios/scenarios.ts'

const plans = Array.from({ length: 300 }, (_, seed) => drawPlan(seed))

describe('a plan', () => {
  it('is a function of its seed', () => {
    expect(drawPlan(17)).toEqual(drawPlan(17))
    expect(JSON.stringify(drawPlan(17))).not.toBe(JSON.stringify(drawPlan(18)))
  })

  it('is the same after it was saved as JSON', () => {
    for (const plan of plans) expect(JSON.parse(JSON.stringify(plan))).toEqual(plan)
  })

  it('gives every node a configuration without problems', () => {
    for (const plan of plans)
      for (const { id } of plan.nodes)
        expect(readNodeConfig(formatProperties(plan, id), `node${id}`).problems).toEqual([])
  })

  it('has faults in order of time, before its end, for existing nodes', () => {
    for (const { acts, nodes, horizonUs } of plans) {
      const ids = nodes.map(({ id }) => id)
      const times = acts.map(({ atUs }) => atUs)
      expect(times).toEqual(times.toSorted((a, b) => a - b))
      expect(times.every((atUs) => Number.isSafeInteger(atUs) && atUs >= 0 && atUs < horizonUs + 20_000_000)).toBe(true)
      const named = acts.flatMap((action) => ('nodes' in action ? action.nodes : 'node' in action ? [action.node] : []))
      expect(named.filter((id) => !ids.includes(id))).toEqual([])
      expect(acts.map(describeAction).filter((text) => text.includes('undefined'))).toEqual([])
    }
  })

  it('has every kind of fault and every cluster size in some seeds, and no faults in others', () => {
    const kinds = new Set(plans.flatMap(({ acts }) => acts.map(({ kind }) => kind)))
    const operations = OPERATION_KINDS.filter((kind) => kind !== 'second-node')
    expect([...kinds].sort()).toEqual([...FAULT_KINDS, 'closed-port', ...operations].sort())
    expect(new Set(plans.map(({ nodes }) => nodes.length))).toEqual(new Set([1, 3, 5, 6]))
    expect(plans.filter(({ acts }) => acts.length === 0).length).toBeGreaterThan(5)
  })

  it('overlays several fault schedules in some runs, for a higher fault rate', () => {
    const rates = plans.map(({ acts, horizonUs }) => (acts.length / horizonUs) * 1e6)
    const crowded = rates.filter((rate) => rate > 0.75).length
    expect(crowded).toBeGreaterThan(5)
    expect(crowded).toBeLessThan(30)
  })

  it('includes the internal topics in the smallest min.insync.replicas', () => {
    const strict = plans.filter(({ clients }) => clients.topics.every(({ minInSync }) => minInSync === 3))
    expect(strict.length).toBeGreaterThan(0)
    for (const plan of strict) expect(lowestMinInSync(plan)).toBe(2)
    expect(new Set(plans.map(lowestMinInSync))).toEqual(new Set([1, 2]))
  })

  it('has clocks that are wrong by days or years in some runs, and corrects them', () => {
    const wrong = plans.flatMap(({ nodes, acts }) =>
      nodes.filter(({ wallOffsetMs }) => Math.abs(wallOffsetMs) > 80_000_000).map((node) => ({ ...node, acts })),
    )
    expect(wrong.length).toBeGreaterThan(50)
    expect(
      wrong.some(({ wallOffsetMs }) => wallOffsetMs > 0) && wrong.some(({ wallOffsetMs }) => wallOffsetMs < 0),
    ).toBe(true)
    for (const { id, wallOffsetMs, acts } of wrong)
      expect(acts).toContainEqual(expect.objectContaining({ kind: 'clock-jump', node: id, byMs: -wallOffsetMs }))
  })

  it('has busy clients in the scenario that is about them, and valid settings in every scenario', () => {
    for (const scenario of SCENARIO_NAMES) {
      const { nodes, clients, ...plan } = drawPlan(1, scenario)
      expect(clients.rates !== undefined && clients.transactions !== undefined).toBe(scenario === 'busy-topics')
      expect(readNodeConfig(formatProperties({ ...plan, nodes, clients }, nodes[0]?.id ?? 0), 'node').problems).toEqual(
        [],
      )
    }
  })

  it('has no power cuts if nodes acknowledge from the page cache', () => {
    const unsynced = plans.filter(({ properties }) => properties['flush.mode'] === 'pagecache')
    expect(unsynced.length).toBeGreaterThan(10)
    expect(unsynced.flatMap(({ acts }) => acts).filter(({ kind }) => kind === 'power-cut')).toEqual([])
  })
})
