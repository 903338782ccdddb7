import { describe, expect, test } from 'vitest'
import { createFaultBudget } from '../../src/faults/fault-budget.ts'

const THREE = {
  brokers: [1, 2, 3],
  voters: [1, 2, 3],
  minInsyncReplicas: 2,
  failures: true,
  beyondRepair: false,
}

describe('The fault budget', () => {
  test('allows damage to one of three nodes at a time, any number of times', () => {
    const faultBudget = createFaultBudget(THREE)
    expect([1, 2, 3].map((node) => faultBudget.mayDamage(node))).toEqual([true, true, true])
    faultBudget.damaged(2)
    expect([1, 2, 3].map((node) => faultBudget.mayDamage(node))).toEqual([false, true, false])
    expect(faultBudget.damagedNodes).toEqual([2])
    faultBudget.recovered(2)
    expect(faultBudget.mayDamage(1)).toBe(true)
    expect(faultBudget.expectsHalt).toBe(false)
  })

  test('protects a majority of the voters, also if brokers and controllers are different nodes', () => {
    const faultBudget = createFaultBudget({ ...THREE, brokers: [4, 5, 6], voters: [1, 2, 3, 7, 8] })
    faultBudget.damaged(1)
    faultBudget.damaged(4)
    faultBudget.damaged(2)
    expect([3, 7, 8, 5, 6].map((node) => faultBudget.mayDamage(node))).toEqual([false, false, false, false, false])
    expect(faultBudget.expectsHalt).toBe(false)
  })

  test('allows no damage if committed records may be on one disk only', () => {
    const faultBudget = createFaultBudget({ ...THREE, minInsyncReplicas: 1 })
    expect(faultBudget.mayDamage(1)).toBe(false)
    const alone = createFaultBudget({ ...THREE, brokers: [4, 5], voters: [1], minInsyncReplicas: 2 })
    expect([alone.mayDamage(1), alone.mayDamage(4)]).toEqual([false, true])
  })

  test('beyond repair allows any damage, and then expects the cluster to stop', () => {
    const faultBudget = createFaultBudget({ ...THREE, beyondRepair: true })
    faultBudget.damaged(1)
    expect(faultBudget.expectsHalt).toBe(false)
    expect(faultBudget.mayDamage(2)).toBe(true)
    faultBudget.damaged(2)
    expect(faultBudget.expectsHalt).toBe(true)
    faultBudget.recovered(2)
    expect(faultBudget.expectsHalt).toBe(true)
  })

  test('says whether calls may fail', () => {
    expect(createFaultBudget(THREE).mayFail(1)).toBe(true)
    expect(createFaultBudget({ ...THREE, failures: false }).mayFail(1)).toBe(false)
  })
})
