import { describe, expect, inject, it, vi } from 'vitest'
import { Comparison } from '../../src/verify/comparison.ts'
import type { TableReport } from '../../src/verify/report.ts'
import type { SpillOptions } from '../../src/verify/spill.ts'
import { Model } from './model.ts'

const FIRST_SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 60 * inject('depth') }, (_, at) => FIRST_SEED + at)

/** Spill options so small that buckets are written out and split. Reads return the text in arbitrary pieces. */
function tinySpill(): SpillOptions & { readonly open: Set<object> } {
  const open = new Set<object>()
  const scratch = () => {
    const file = { text: '' }
    open.add(file)
    return {
      append: async (text: string) => void (file.text += text),
      async *read() {
        for (let at = 0; at < file.text.length; at += 301) yield file.text.slice(at, at + 301)
      },
      close: async () => void open.delete(file),
    }
  }
  return { scratch, bufferSize: 500, bucketSize: 1_000, open }
}

async function compared(model: Model, options?: { confirms: boolean }): Promise<TableReport> {
  const spill = tinySpill()
  const comparison = new Comparison(model, spill)
  await comparison.run(options)
  await comparison.close()
  expect(spill.open.size).toBe(0)
  return comparison.report()[0] as TableReport
}

function namesOf({ differences }: TableReport): readonly string[] {
  return differences.keys.map(({ kind, key, columns = [] }) => [kind, key, ...columns].join(' ')).toSorted()
}

describe.each(['topic', 'table'] as const)('a comparison whose copy is the %s', (copy) => {
  it('gives no false alarm under writes with a connector that lags', async () => {
    for (const seed of SEEDS) {
      const report = await compared(new Model(copy, seed, { truncates: true }))
      expect({ seed, found: namesOf(report), unverified: report.unverified }).toEqual({
        seed,
        found: [],
        unverified: [],
      })
    }
  })

  it('finds exactly the planted differences', async () => {
    for (const seed of SEEDS) {
      const model = new Model(copy, seed, { truncates: false })
      const planted = model.plant()
      expect({ seed, found: namesOf(await compared(model)) }).toEqual({ seed, found: planted })
    }
  })

  it('confirms a difference in a second round, unless an earlier comparison has seen it', async () => {
    const fewestRounds = async (confirms: boolean): Promise<number> => {
      let fewest = Infinity
      for (const seed of SEEDS.slice(0, 20)) {
        const model = new Model(copy, seed, { truncates: false })
        const [planted, rows] = [model.plant(), vi.spyOn(model, 'rows')]
        expect({ seed, found: namesOf(await compared(model, { confirms })) }).toEqual({ seed, found: planted })
        fewest = Math.min(fewest, rows.mock.calls.length)
      }
      return fewest
    }
    expect([await fewestRounds(false), await fewestRounds(true)]).toEqual([2, 1])
  })

  it('names keys as not verified, and none as different, while the connector is stalled', async () => {
    const model = new Model(copy, FIRST_SEED, { truncates: false })
    model.standsStill = true
    model.plant()
    const report = await compared(model)
    expect(namesOf(report)).toEqual([])
    expect(report.unverified).toMatchObject([{ reason: 'the connector is stalled' }])
  })

  it('counts all differences and names the first hundred of a kind', async () => {
    const model = new Model(copy, FIRST_SEED, { truncates: false })
    model.plant(150)
    const { differences } = await compared(model)
    expect(differences).toMatchObject({ missing: 150, surplus: 150, changed: 150, keys: { length: 300 } })
  })
})
