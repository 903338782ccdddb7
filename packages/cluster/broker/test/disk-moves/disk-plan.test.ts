import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { expect, it } from 'vitest'
import { planDiskMoves } from '../../src/disk-moves/disk-plan.ts'

interface Replica {
  readonly sizeBytes: number
  disk: number
}

/** Applies plans until no moves remain, and returns the bytes on each disk. */
function balance(capacities: readonly number[], replicas: readonly Replica[], minGapBytes = 0): number[] {
  for (let before = Infinity; ;) {
    const disks = capacities.map((capacityBytes, id) => {
      const movable = replicas.filter(({ disk }) => disk === id)
      const usedBytes = movable.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
      return { id, capacityBytes, usedBytes, spareBytes: capacityBytes - usedBytes, movable }
    })
    const skew = disks.reduce((sum, { usedBytes, capacityBytes }) => sum + usedBytes ** 2 / capacityBytes, 0)
    expect(skew).toBeLessThan(before)
    before = skew
    const moves = planDiskMoves<Replica, { id: number }>(disks, { maxMoves: 3, minGapBytes })
    if (moves.length === 0) return disks.map(({ usedBytes }) => usedBytes)
    for (const { replica, to } of moves) replica.disk = to.id
  }
}

const onFirst = (...sizes: number[]): Replica[] => sizes.map((sizeBytes) => ({ sizeBytes, disk: 0 }))

it('fills a new disk in proportion to its capacity', () => {
  expect(balance([1000, 3000], onFirst(100, 100, 100, 100))).toEqual([100, 300])
})

it('leaves a single large replica, and small differences, alone', () => {
  expect(balance([1000, 1000], onFirst(500))).toEqual([500, 0])
  expect(balance([1000, 1000], onFirst(10, 10), 21)).toEqual([20, 0])
})

it('lowers the skew with every plan, and overfills no disk', () => {
  const draw = new Draw(new SeededRandom('disks'))
  for (let round = 0; round < 200; round++) {
    const capacities = [50_000, ...Array.from({ length: draw.between(1, 4) }, () => draw.between(100, 90_000))]
    const used = balance(capacities, onFirst(...Array.from({ length: 40 }, () => draw.between(0, 1200))))
    expect(used.filter((bytes, at) => bytes > (capacities[at] as number))).toEqual([])
  }
})
