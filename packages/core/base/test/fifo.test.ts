import { expect, it } from 'vitest'
import { Fifo } from '../src/fifo.ts'

it('behaves like an array while it grows and drains', () => {
  const [fifo, array] = [new Fifo<number>(), [] as number[]]
  for (let step = 0; step < 3_000; step++) {
    const isPush = step % 1_000 < 600 && step % 3 !== 0
    const [own, expected] = [fifo, array].map((list) => (isPush ? void list.push(step) : list.shift()))
    expect(own).toBe(expected)
    expect([fifo.length, fifo.first, fifo.at(7)]).toEqual([array.length, array[0], array[7]])
  }
})
