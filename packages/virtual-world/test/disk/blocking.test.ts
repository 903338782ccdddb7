import { describe, expect, test } from 'vitest'
import { Bench, outcomes } from './fixture.ts'

const BYTES = 8192

/** Begins a blocking write that takes a millisecond. `seen` gets its answer. */
function writing(seed: string): { readonly bench: Bench; readonly seen: string[] } {
  const bench = new Bench(seed, { faults: { delayMinUs: 1000, delayMeanUs: 1000, garbagePercent: 0 } })
  bench.put('/d/f', new Uint8Array(BYTES))
  const seen: string[] = []
  const file = bench.file('/d/f', 'overwrite')
  file.writeBlocking?.(0, [new Uint8Array(BYTES).fill(7)], (_, blockedUs) => seen.push(`blocked for ${blockedUs}`))
  return { bench, seen }
}

describe('A blocking write', () => {
  test('holds back the events of its process, in their order, and no others', () => {
    const { bench, seen } = writing('1')
    const { schedule, life } = bench
    schedule.post(200, life, () => seen.push('second'))
    schedule.post(100, life, () => seen.push('first'))
    schedule.post(300, schedule.newLife('n2'), () => seen.push('another process'))
    bench.until(() => seen.length === 4)
    expect(seen).toEqual(['another process', 'blocked for 1000', 'first', 'second'])
  })

  test('ends first also if the process is paused meanwhile', () => {
    const orders = outcomes(20, (seed) => {
      const { bench, seen } = writing(seed)
      const { schedule, life } = bench
      const other = schedule.newLife('other')
      schedule.post(100, life, () => seen.push('timer'))
      schedule.post(200, other, () => schedule.pause(life))
      schedule.post(5000, other, () => {
        seen.push('resumed')
        schedule.resume(life)
      })
      bench.until(() => seen.length === 3)
      return seen.join(', ')
    })
    expect(orders).toEqual(new Set(['resumed, blocked for 1000, timer']))
  })

  test.each([
    ['is torn by a power cut before its end', 500, ['00', '07', '70', '77']],
    ['survives a power cut after its end', 1500, ['77']],
  ])('%s', (_, afterUs, expected) => {
    const contents = outcomes(100, (seed) => {
      const { bench, seen } = writing(seed)
      bench.schedule.post(afterUs, bench.schedule.newLife('other'), () => seen.push('cut'))
      bench.until(() => seen.includes('cut'))
      bench.restart('power-cut')
      const content = bench.content('/d/f') as Uint8Array
      return `${content[0]}${content[4096]}`
    })
    expect(contents).toEqual(new Set(expected))
  })
})
