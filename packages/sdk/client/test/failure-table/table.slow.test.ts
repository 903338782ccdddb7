import { expect, test } from 'vitest'
import { CELLS, runCells } from './table.ts'

const GROUPS = [...Map.groupBy(CELLS, ({ mode, interruption }) => `${mode}, interruption ${interruption}`)]

for (const [seed, [name, cells]] of GROUPS.entries())
  test(`${name}: no failure discards a valid record, and promises and health() agree (seed ${seed})`, async () => {
    expect(await runCells(cells, seed)).toEqual([])
  })
