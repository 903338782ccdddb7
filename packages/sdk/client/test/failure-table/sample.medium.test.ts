import { expect, test } from 'vitest'
import { CELLS, runCells } from './table.ts'

test('in a sample of the table, no valid record is discarded, and promises and health() agree', async () => {
  // The step is a prime, so that the sample varies in all three dimensions.
  const sample = CELLS.filter((_, at) => at % 53 === 0)
  expect(await runCells(sample, 0)).toEqual([])
})
