import { describe, expect, inject, it } from 'vitest'
import { Life } from './life.ts'

describe('a log with random operations and crashes', () => {
  const seeds = 3 * inject('depth')
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)
  it.each(Array.from({ length: seeds }, (_, i) => first + i))('keeps all durable records, seed %i', (seed) => {
    const life = new Life(seed)
    life.live(250)
    expect(life.crashes).toBeGreaterThan(0)
  })
})
