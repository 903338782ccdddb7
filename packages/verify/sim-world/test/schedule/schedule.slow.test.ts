import { SeededRandom } from '@millrace/runtime'
import { describe, expect, test } from 'vitest'
import { Violation } from '@millrace/history-checker'
import { drive } from '../../src/schedule/drive.ts'
import { IncarnationEnded, UncaughtError } from '../../src/schedule/incarnation.ts'
import { createSchedule, type SimSchedule } from '../../src/schedule/schedule.ts'

function schedule(seed = 'a', longTurnPercent = 0): SimSchedule {
  return createSchedule(new SeededRandom(seed), { longTurnPercent })
}

/** Runs two incarnations that post `count` events back and forth. */
async function pingPong(seed: string, count: number): Promise<{ digest: string; events: number }> {
  const run = createSchedule(new SeededRandom(seed))
  const random = new SeededRandom(seed)
  const incarnations = Array.from({ length: 10 }, (_, at) => run.newIncarnation(`n${at}`))
  let left = count - incarnations.length
  const play = (at: number): void => {
    if (left-- <= 0) return
    const next = (at + 1) % incarnations.length
    run.post(1 + random.below(1000), incarnations[next]!, plays[next]!)
  }
  const plays = incarnations.map((_, at) => () => play(at))
  incarnations.forEach((incarnation, at) => run.post(0, incarnation, plays[at]!))
  await drive(run)
  return { digest: run.digest, events: run.events }
}

describe('The queue of a run', () => {
  test('the order of 100,000 events depends only on the seed', async () => {
    const first = await pingPong('one', 100_000)
    const again = await pingPong('one', 100_000)
    const other = await pingPong('two', 100_000)
    expect(first.events).toBe(100_000)
    expect(again.digest).toBe(first.digest)
    expect(other.digest).not.toBe(first.digest)
  })

  test('time never goes back', () => {
    const run = schedule()
    const incarnation = run.newIncarnation('n1')
    const times: number[] = []
    for (const delay of [30, 10.2, 20, -5, 0]) run.post(delay, incarnation, () => times.push(run.nowUs))
    while (run.step()) continue
    expect(times).toEqual([0, 0, 11, 20, 30])
  })

  test('events at the same microsecond run in random order, except those of one lane', () => {
    const orders = new Set<string>()
    for (let seed = 0; seed < 20; seed++) {
      const run = schedule(`seed ${seed}`)
      const incarnation = run.newIncarnation('n1')
      const order: string[] = []
      for (const name of ['a1', 'b1', 'c', 'a2', 'd', 'b2', 'a3'])
        run.post(5, incarnation, () => order.push(name), name.length > 1 ? name[0] : undefined)
      while (run.step()) continue
      expect(order.filter((name) => name[0] === 'a')).toEqual(['a1', 'a2', 'a3'])
      expect(order.filter((name) => name[0] === 'b')).toEqual(['b1', 'b2'])
      orders.add(order.join())
    }
    expect(orders.size).toBeGreaterThan(10)
  })

  test('cancelled events do not run', () => {
    const run = schedule()
    const incarnation = run.newIncarnation('n1')
    let ran = 0
    for (let at = 0; at < 10_000; at++) {
      const timer = run.post(1 + (at % 100), incarnation, () => ran++)
      if (at % 10 !== 0) timer.cancel()
      if (at % 20 === 1) timer.cancel()
    }
    while (run.step()) continue
    expect(ran).toBe(1000)
  })

  test('no event of an ended incarnation runs, and atEnd callbacks run once', () => {
    const run = schedule()
    const [incarnation, other] = [run.newIncarnation('n1'), run.newIncarnation('n2')]
    const seen: string[] = []
    incarnation.atEnd(() => seen.push('ended'))
    run.post(10, incarnation, () => seen.push('never'))
    run.post(5, other, () => {
      run.endOfTurn(incarnation, () => seen.push('never'))
      run.end(incarnation)
      run.end(incarnation)
      run.post(1, incarnation, () => seen.push('never'))
      run.endOfTurn(incarnation, () => seen.push('never'))
    })
    while (run.step()) continue
    expect(seen).toEqual(['ended'])
    expect(run.events).toBe(1)
  })
})

describe('A paused incarnation', () => {
  test('gets all events in order when it is resumed', () => {
    for (let seed = 0; seed < 20; seed++) {
      const run = schedule(`seed ${seed}`)
      const [incarnation, other] = [run.newIncarnation('n1'), run.newIncarnation('n2')]
      const order: string[] = []
      run.pause(incarnation)
      for (const at of [30, 10, 20]) {
        run.post(at, incarnation, () => order.push(`timer ${at}`))
        run.post(at, incarnation, () => order.push(`frame ${at}`), 'lane')
      }
      run.post(25, incarnation, () => order.push('cancelled')).cancel()
      run.post(100, other, () => {
        expect(order).toEqual([])
        run.resume(incarnation)
        run.post(0, incarnation, () => order.push('frame 99'), 'lane')
      })
      while (run.step()) continue
      expect(order.filter((name) => name.startsWith('timer'))).toEqual(['timer 10', 'timer 20', 'timer 30'])
      expect(order.filter((name) => name.startsWith('frame'))).toEqual(['frame 10', 'frame 20', 'frame 30', 'frame 99'])
      expect(run.nowUs).toBe(100)
    }
  })

  test('that ends while it is paused runs nothing', () => {
    const run = schedule()
    const incarnation = run.newIncarnation('n1')
    run.pause(incarnation)
    run.post(1, incarnation, () => expect.unreachable())
    run.step()
    run.end(incarnation)
    run.resume(incarnation)
    expect(run.step()).toBe(false)
    expect(incarnation.over).toBe(true)
  })
})

describe('The end of a turn', () => {
  test('comes after its event and before the next one', () => {
    const run = schedule()
    const incarnation = run.newIncarnation('n1')
    const order: string[] = []
    run.post(0, incarnation, () => {
      run.endOfTurn(incarnation, () => {
        order.push('end')
        run.endOfTurn(incarnation, () => order.push('nested'))
      })
      run.endOfTurn(incarnation, () => order.push('second'))
      order.push('event')
    })
    run.step()
    expect(order).toEqual(['event', 'end', 'second', 'nested'])
  })

  test('may come later, once for several events of the incarnation', () => {
    let batches = 0
    const run = schedule('a', 50)
    const incarnation = run.newIncarnation('n1')
    let waiting = 0
    let largest = 0
    const flush = (): void => {
      largest = Math.max(largest, waiting)
      waiting = 0
      batches++
    }
    for (let at = 0; at < 1000; at++)
      run.post(at * 200, incarnation, () => {
        if (waiting++ === 0) run.endOfTurn(incarnation, flush)
      })
    while (run.step()) continue
    expect(waiting).toBe(0)
    expect(largest).toBeGreaterThan(5)
    expect(batches).toBeGreaterThan(100)
  })

  test('is an event of its own if a callback is registered outside of an event', () => {
    const run = schedule()
    const incarnation = run.newIncarnation('n1')
    let ended = false
    run.endOfTurn(incarnation, () => (ended = true))
    expect(ended).toBe(false)
    run.step()
    expect(ended).toBe(true)
  })
})

describe('What an event throws', () => {
  test('is reported with the name of the incarnation, except for violations and the end of an incarnation', () => {
    const run = schedule()
    const incarnation = run.newIncarnation('n1')
    const post = (error: Error): void =>
      void run.post(0, incarnation, () => {
        throw error
      })
    post(new TypeError('x is not a function'))
    expect(() => run.step()).toThrow(UncaughtError)
    post(new Violation('OneLeader', 'two'))
    expect(() => run.step()).toThrow(Violation)
    post(new IncarnationEnded(incarnation, 'disk-failed'))
    expect(run.step()).toBe(true)
  })

  test('does not prevent the end of the turn for other incarnations', () => {
    const run = schedule()
    const [incarnation, other] = [run.newIncarnation('n1'), run.newIncarnation('n2')]
    let ended = false
    run.post(0, incarnation, () => {
      run.endOfTurn(other, () => (ended = true))
      throw new Error('a bug')
    })
    expect(() => run.step()).toThrow('a bug')
    run.step()
    expect(ended).toBe(true)
  })
})

describe('The digest', () => {
  test('depends on every bit and on the order', () => {
    const digests = new Set<string>()
    const addDigest = (...notes: [string, (number | Uint8Array)?][]): void => {
      const run = schedule()
      for (const [what, value] of notes) run.note(what, value)
      digests.add(run.digest)
    }
    let count = 0
    for (const size of [10, 100, 1000])
      for (let at = 0; at < size; at += 9) {
        const bytes = new Uint8Array(size)
        bytes[at] = 1
        addDigest(['frame', bytes])
        count++
      }
    for (const value of [0, 1, -1, 0.5, 2 ** 40, 2 ** 40 + 1]) addDigest(['number', value])
    addDigest(['a'], ['b'])
    addDigest(['b'], ['a'])
    addDigest(['a'])
    expect(digests.size).toBe(count + 9)
  })
})
