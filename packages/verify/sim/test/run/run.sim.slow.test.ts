import { describe, expect, it } from 'vitest'
import type { Action } from '../../src/run/plan/action.ts'
import { runPlan } from '../../src/run/run.ts'
import { small } from './small-plan.ts'

const S = 1_000_000
const acts: readonly Action[] = [
  { kind: 'kill', atUs: 2 * S, forUs: S, nodes: [1] },
  { kind: 'power-cut', atUs: 2.5 * S, forUs: S, nodes: [2] },
  { kind: 'cut', atUs: 4 * S, forUs: S, from: ['node3'], to: ['node1', 'node2'], bothWays: true },
  { kind: 'pause', atUs: 4.5 * S, forUs: S, nodes: [1] },
]

describe('a run', () => {
  it('without faults has no violations and acknowledges many records', async () => {
    const report = await runPlan(small())
    expect(report.violation).toBeNull()
    expect(report.counts.acked).toBeGreaterThan(50)
    expect(report.counts.valuesRead).toBeGreaterThan(report.counts.acked)
    expect(report.counts.incarnations).toBe(3)
    expect(report.faults).toEqual({})
  })

  it('with crashes, a network partition and a pause has no violations, and reports what happened', async () => {
    const report = await runPlan(small({ acts }), { traceLines: 5_000 })
    expect(report.violation).toBeNull()
    expect(report.faults).toEqual({ kill: 1, 'power-cut': 1, cut: 1, pause: 1 })
    expect(report.counts.incarnations).toBe(5)
    const trace = report.trace.map(({ who, text }) => `${who}: ${text}`)
    expect(trace).toContain('nemesis: kill of node1 for 1.0 s')
    expect(trace).toContain('node2: power-cut')
    expect(trace.some((line) => line.startsWith('client-1: send topic-1-0 acks=all'))).toBe(true)
  })

  it('gives the same digest for the same plan, and another one for another seed', async () => {
    const digest = async (seed: number): Promise<string> => (await runPlan({ ...small({ acts }), seed })).digest
    const [first, again, other] = [await digest(5), await digest(5), await digest(6)]
    expect(again).toBe(first)
    expect(other).not.toBe(first)
  })

  it('with a lost node recovers without it, and again when it is back', async () => {
    const report = await runPlan(small({ lost: [2] }), { traceLines: 5_000 })
    expect(report.violation).toBeNull()
    const trace = report.trace.map(({ who, text }) => `${who}: ${text}`)
    expect(trace).toContain('nemesis: no more faults; node2 stays down')
    expect(trace).toContain('node2: n2#2 starts')
  })

  it('in which the cluster cannot recover ends with a violation and a trace', async () => {
    const topics = [{ name: 'too-wide', partitions: 1, replicas: 5, minInSync: 1 }]
    const report = await runPlan(small({ clients: { count: 1, topics }, horizonUs: S }))
    expect(report.violation).toMatchObject({
      invariant: 'liveness',
      detail: '90 s after the last fault: too-wide does not exist',
    })
    expect(report.trace).toHaveLength(60)
  })
})
