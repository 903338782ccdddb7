import { describe, expect, it } from 'vitest'
import { judge, type LiveRow, type Verdict } from '../bench/live/results.ts'

const RATES = [100, 1_000]

function row(client: LiveRow['client'], mode: LiveRow['mode'], ...shares: readonly number[]): LiveRow {
  const samples = shares.map((handledPercent, at) => ({
    rate: RATES[at] ?? 0,
    handledPercent,
    p99Ms: 1,
    cpuMsPerSecond: 1,
  }))
  return { client, title: client, mode, samples }
}

const verdict = (...rows: readonly LiveRow[]): Verdict => judge({ rows, rates: RATES })

describe('the verdict of the live benchmark', () => {
  const rivals = [row('kafkajs', 'eachMessage', 100, 60), row('kafkajs', 'eachBatch', 99, 99)]

  it('fails a mode only where kafkajs keeps up with the same handler', () => {
    expect(verdict(...rivals, row('millrace', 'queue', 100, 50)).passed).toBe(true)
    expect(verdict(...rivals, row('millrace', 'batches', 100, 50))).toEqual({
      passed: false,
      text: 'These fall behind where kafkajs keeps up: millrace batches at 1,000/s.',
    })
  })

  it('does not pass without results', () => {
    expect(verdict(...rivals, row('millrace-kafkajs', 'eachBatch')).passed).toBe(false)
    expect(verdict(...rivals, row('millrace', 'transactions', 100, 100)).passed).toBeNull()
    expect(verdict(...rivals).passed).toBeNull()
  })
})
