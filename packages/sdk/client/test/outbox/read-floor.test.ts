import { Draw } from '@millrace/base'
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../../cluster/runtime/src/index.ts'
import { ReadFloor } from '../../src/outbox/read-floor.ts'

test.each(Array.from({ length: 20 }, (_, seed) => seed))(
  'the floor rises, and hides no row (seed %i)',
  async (seed) => {
    const draw = new Draw(new SeededRandom(`floor/${seed}`))
    const open = new Map<string, number>()
    const visible = new Set<number>()
    let [nowMs, lastId, incarnation, highestFloor] = [0, 0, 0, 0]
    const advance = (): void => {
      nowMs += draw.between(1, 200)
      if (draw.chance(50)) open.set(`writer ${nowMs}`, ++lastId)
      for (const [writer, id] of draw.subset([...open], 20)) {
        open.delete(writer)
        if (draw.chance(90)) visible.add(id)
      }
      if (open.size + visible.size === 0 && draw.chance(10)) [lastId, incarnation] = [0, incarnation + 1]
    }
    const floor = new ReadFloor(
      () => nowMs,
      async () => (advance(), draw.chance(10) ? Promise.reject(new Error('denied')) : [...open.keys()]),
    )
    for (let step = 0; step < 300; step++) {
      const rows = await floor.read(async (from) => {
        advance()
        const lowest = from.incarnation === `${incarnation}` ? Number(from.id) : 0
        expect(Math.min(...visible)).toBeGreaterThanOrEqual(lowest)
        highestFloor = Math.max(highestFloor, lowest)
        const oldest = [...visible].sort((a, b) => a - b).slice(0, 2)
        return oldest.map((id) => ({ id: `${id}`, incarnation: `${incarnation}` }))
      })
      if (draw.chance(90)) for (const { id } of rows) visible.delete(Number(id))
    }
    expect(highestFloor).toBeGreaterThan(10)
  },
)
