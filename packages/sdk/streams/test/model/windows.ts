import type { WindowOptions } from '@millrace/streams'
import { type Frame, grouped, type Item, sessions, totalsOf } from './items.ts'
import type { Random } from './random.ts'

/** A window type, paired with a model of its results. */
export interface WindowChoice {
  readonly text: string
  readonly sizeMs: number
  readonly options: WindowOptions
  readonly frames: (items: readonly Item[]) => Frame[]
}

export function randomWindow(random: Random, late: number): WindowChoice {
  const size = random.pick([60_000, 600_000, 3_600_000])
  const kind = random.pick(['tumbling', 'hopping', 'session', 'sliding'])
  if (kind === 'session')
    return {
      text: `session ${size / 1000}s`,
      sizeMs: size,
      options: { session: size, late },
      frames: (items) => sessions(items, size),
    }
  if (kind === 'sliding') {
    return {
      text: `sliding ${size / 1000}s`,
      sizeMs: size,
      options: { sliding: size, late },
      frames: (items) =>
        [...grouped(items, ({ key }) => key)].flatMap(([key, own]) => {
          const starts = new Set(own.flatMap(({ at }) => [at - size, at + 1]))
          return [...starts].flatMap((start) => {
            const inside = own.filter(({ at }) => at >= start && at <= start + size)
            return inside.length === 0 ? [] : [{ key, start, end: start + size, at: start + size, ...totalsOf(inside) }]
          })
        }),
    }
  }
  const every = kind === 'hopping' ? size / 3 : size
  return {
    text: `${kind} ${size / 1000}s`,
    sizeMs: size,
    options: kind === 'hopping' ? { hopping: size, every, late } : { tumbling: size, late },
    frames: (items) => {
      const placed = items.flatMap((item) => {
        const starts: { item: Item; start: number }[] = []
        for (let start = Math.floor(item.at / every) * every; start + size > item.at; start -= every)
          starts.push({ item, start })
        return starts
      })
      return [...grouped(placed, ({ item, start }) => `${item.key} ${start}`).values()].map((own) => {
        const [{ item, start }] = own as [(typeof own)[0]]
        const totals = totalsOf(own.map((member) => member.item))
        return { key: item.key, start, end: start + size, at: start + size - 1, ...totals }
      })
    },
  }
}
