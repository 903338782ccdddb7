import { expect, it } from 'vitest'
import { Acknowledgements } from '../../src/producer/acknowledgements.ts'
import type { ClientTimer } from '../../src/world.ts'

/** `respond` takes the size of each batch in KiB. `run` runs all turns, and returns what has happened in order. */
function start(): { acknowledgements: Acknowledgements; respond(...kib: number[]): void; run(): string } {
  const events: (string | number)[] = []
  const turns: (() => unknown)[] = []
  const timer: ClientTimer = { cancel: () => undefined, unref: () => timer }
  const afterReading = (run: () => void): ClientTimer => {
    turns.push(run)
    return timer
  }
  const acknowledgements = new Acknowledgements({ afterReading }, () => turns.push(() => events.push('send')))
  return {
    acknowledgements,
    respond(...sizes) {
      for (const kib of sizes) acknowledgements.add(kib * 1_024, () => events.push(kib))
      acknowledgements.responded()
    },
    run() {
      while (turns.length > 0) turns.shift()?.()
      return events.join(' ')
    },
  }
}

it('reports a small response at once', () => {
  const { respond, run } = start()
  respond(1, 2, 60)
  expect(run()).toBe('1 2 60')
})

it('lets the producer send before and after each part of a large response', () => {
  const { respond, run } = start()
  respond(100, 40, 30, 1)
  expect(run()).toBe('send 100 send 40 30 send 1 send')
})

it('does not let a small response overtake a large one', () => {
  const { respond, run } = start()
  respond(100)
  respond(1)
  expect(run()).toBe('send 100 send 1 send')
})

it('reports each batch once if a failure has the rest reported early', () => {
  const { acknowledgements, respond, run } = start()
  respond(100, 200)
  acknowledgements.reportAll()
  respond(1)
  expect(run()).toBe('100 200 send 1 send')
})
