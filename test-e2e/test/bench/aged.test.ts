import { beforeAll, describe, expect, it } from 'vitest'
import { HISTORY, MIB, sizesAt } from '../../src/bench/aged/contents.ts'
import type { Usage } from '../../src/bench/aged/probed-node.ts'
import { bytesRead, bytesReadOfWritten, recordRun } from '../../src/bench/aged/report.ts'
import { type AgedRun, type Phase, runAged } from '../../src/bench/aged/run.ts'
import { CLI } from '../../src/harness/cluster/node-program.ts'

/**
 * Small logs with large last segments. The large segments make it obvious if a node reads whole segments at startup.
 */
const SIZES = { ...sizesAt(0.002), lastSegmentBytes: 20 * MIB, appendedBytes: MIB / 2 }

describe('a node with an aged log directory', () => {
  let run: AgedRun

  beforeAll(async () => {
    run = await runAged({ sizes: SIZES, main: CLI, stepTimeoutMs: 240_000 })
  })

  const startOf = (phase: Phase): Usage => run.steps.find((step) => step.phase === phase)?.usage as Usage

  it('answers every request with what was written', () => {
    expect(run.steps.filter(({ failure }) => failure !== null)).toEqual([])
    expect(run.steps.at(-1)).toMatchObject({ phase: 'after its own stop', step: 'stop' })
    const figures: unknown[] = []
    recordRun((...figure) => void figures.push(figure), 'small', run)
    expect(figures).toContainEqual(['Failed steps', 'small', 0])
  })

  it.each(['after a clean stop', 'after its own stop'] as const)('reads little at a start %s', (phase) => {
    expect(bytesRead(startOf(phase))).toBeLessThan(2 * MIB)
    expect(startOf(phase).readBytes[`${HISTORY}-0`]).toBeGreaterThan(0)
  })

  it('reads at most 16 MiB of each active partition after a kill, if its timestamps increase', () => {
    expect(bytesReadOfWritten(startOf('after a kill'))).toBeGreaterThan(0)
    expect(bytesReadOfWritten(startOf('after a kill'))).toBeLessThanOrEqual(16 * MIB)
  })
})
