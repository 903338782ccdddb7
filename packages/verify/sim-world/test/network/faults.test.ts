import { describe, expect, test } from 'vitest'
import { accepting, bench, bytePair, bytes, peerPair, PeerNotes, SECOND } from './bench.ts'
import type { PeerPair } from './bench.ts'

const SEEDS = ['one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight']

/** Probes `a` from `b`, and returns the result and its duration. */
function probed(pair: PeerPair): [string, number] {
  const before = pair.run.nowUs
  let found: [string, number] = ['nothing', 0]
  pair.peersOfB.probe(pair.at, (seen) => (found = [seen, pair.run.nowUs - before]))
  pair.pass(SECOND)
  return found
}

describe('A link that is cut', () => {
  test('holds back frames in one direction only, and delivers them in order after the cut', () => {
    const pair = peerPair()
    pair.network.cut('b', 'a')
    for (const frame of ['one', 'two', 'three']) pair.near.stream?.send(bytes(frame))
    pair.far.stream?.send(bytes('back'))
    pair.pass(2 * SECOND)
    expect(pair.far.events).toEqual([])
    expect(pair.near.events).toEqual(['opened welcome', 'back'])
    pair.network.heal('b', 'a')
    pair.pass(4 * SECOND)
    expect(pair.far.events).toEqual(['one', 'two', 'three'])
    expect(pair.near.events.length).toBe(2)
  })

  test('also holds back frames that were on their way, and delivers later ones after them', () => {
    for (const seed of SEEDS) {
      const pair = peerPair(seed, { delayMinUs: 1000, delayMeanUs: 5000 })
      pair.near.stream?.send(bytes('one'))
      pair.pass(100)
      pair.network.cut('b', 'a')
      pair.near.stream?.send(bytes('two'))
      pair.pass(SECOND)
      expect(pair.far.events).toEqual([])
      pair.network.healAll()
      pair.near.stream?.send(bytes('three'))
      pair.pass(4 * SECOND)
      expect(pair.far.events).toEqual(['one', 'two', 'three'])
    }
  })

  test('is noticed by the keepalive of both ends within 3 to 9 seconds, whatever the direction', () => {
    for (const seed of SEEDS)
      for (const [from, to] of [
        ['a', 'b'],
        ['b', 'a'],
      ] as const) {
        const pair = peerPair(seed)
        const cutUs = pair.run.nowUs
        pair.network.cut(from, to)
        pair.pass(15 * SECOND)
        expect(pair.near.events).toEqual(['opened welcome', 'closed broken'])
        expect(pair.far.events).toEqual(['closed broken'])
        for (const { lastUs } of [pair.near, pair.far]) {
          expect(lastUs - cutUs).toBeGreaterThan(2 * SECOND)
          expect(lastUs - cutUs).toBeLessThan(9 * SECOND)
        }
      }
  })

  test('breaks no stream if the cut is short', () => {
    const pair = peerPair()
    for (let round = 0; round < 10; round++) {
      pair.network.cut('a', 'b')
      pair.pass(1.5 * SECOND)
      pair.network.heal('a', 'b')
      pair.pass(1.5 * SECOND)
    }
    expect(pair.near.events).toEqual(['opened welcome'])
  })

  test('stops a sender without acknowledgements until the cut has ended', () => {
    const pair = peerPair()
    pair.network.cut('a', 'b')
    let frames = 0
    while (frames < 100 && pair.near.stream?.send(new Uint8Array(100_000)) === true) frames++
    pair.pass(SECOND)
    const arrived = pair.far.events.length
    expect(frames).toBeLessThan(100)
    expect(arrived).toBeGreaterThan(0)
    expect(arrived).toBeLessThan(10)
    pair.network.heal('a', 'b')
    pair.pass(SECOND)
    expect(pair.far.events.length).toBe(frames + 1)
    expect(pair.near.events).toEqual(['opened welcome', 'drained'])
    expect(pair.near.stream?.queuedBytes).toBe(0)
  })

  test('lets connection attempts fail after 5 seconds, and succeed if the cut ends earlier', () => {
    const pair = peerPair()
    pair.network.cut('b', 'a')
    const [late, early] = [new PeerNotes(() => pair.run.nowUs), new PeerNotes(() => pair.run.nowUs)]
    late.stream = pair.peersOfB.open(pair.at, 'control', bytes('hello'), late)
    pair.pass(5.1 * SECOND)
    expect(late.events).toEqual(['closed broken'])
    early.stream = pair.peersOfB.open(pair.at, 'control', bytes('hello'), early)
    early.stream.send(bytes('queued'))
    pair.pass(SECOND)
    pair.network.heal('b', 'a')
    pair.pass(3 * SECOND)
    expect(early.events).toEqual(['opened welcome'])
    expect(pair.far.events).toContain('queued')
  })

  test('leaves byte streams open and silent until one end closes them', () => {
    const pair = bytePair()
    pair.network.cut('b', 'a')
    pair.near.stream?.write([bytes('request')])
    pair.far.stream?.write([bytes('answer')])
    pair.pass(300 * SECOND)
    expect([pair.near.text, pair.far.text]).toEqual(['answer', ''])
    pair.network.heal('b', 'a')
    pair.pass(5 * SECOND)
    expect(pair.far.text).toBe('request')
    expect([pair.near.events, pair.far.events]).toEqual([['opened'], ['opened']])
  })

  test('holds back a close until the cut has ended', () => {
    const pair = bytePair()
    pair.network.cut('b', 'a')
    pair.near.stream?.close()
    pair.pass(60 * SECOND)
    expect(pair.near.events).toEqual(['opened', 'closed closed here'])
    expect(pair.far.events).toEqual(['opened'])
    pair.network.heal('b', 'a')
    pair.pass(5 * SECOND)
    expect(pair.far.events).toEqual(['opened', 'closed the other side closed the connection'])
  })
})

describe('A process that dies', () => {
  test('breaks its streams at once, after the data that its machine had already taken, and receives nothing more', () => {
    const seen = new Set<string>()
    for (const seed of SEEDS) {
      const pair = peerPair(seed, { delayMinUs: 500, delayMeanUs: 1000 })
      for (const frame of ['one', 'two', 'three']) pair.near.stream?.send(bytes(frame))
      pair.run.end(pair.b)
      pair.far.stream?.send(bytes('never heard'))
      pair.pass(SECOND)
      expect(pair.far.events.at(-1)).toBe('closed broken')
      expect(['one', 'two', 'three'].slice(0, pair.far.events.length - 1)).toEqual(pair.far.events.slice(0, -1))
      expect(pair.near.events).toEqual(['opened welcome'])
      seen.add(pair.far.events.join())
    }
    expect(seen.size).toBeGreaterThan(1)
  })

  test('refuses probes and connections until the next process listens', () => {
    const pair = peerPair()
    expect(probed(pair)[0]).toBe('alive')
    pair.run.end(pair.a)
    pair.pass(SECOND)
    expect(pair.near.events).toEqual(['opened welcome', 'closed broken'])
    expect(probed(pair)[0]).toBe('refused')
    const again = new PeerNotes(() => pair.run.nowUs)
    const dialledUs = pair.run.nowUs
    pair.peersOfB.open(pair.at, 'control', bytes('hello'), again)
    pair.pass(SECOND)
    expect(again.events).toEqual(['closed broken'])
    expect(again.lastUs - dialledUs).toBeLessThan(10_000)
    const second = pair.run.newIncarnation('a#2')
    pair.network.peers('a', second).listen(pair.at, accepting(new PeerNotes(() => pair.run.nowUs)), () => {})
    expect(probed(pair)[0]).toBe('alive')
  })

  test('in the middle of a handshake leaves no stream open', () => {
    const ends: (string | undefined)[] = []
    for (let at = 0; at < 40; at++) {
      const made = bench(`seed ${at}`)
      const [a, b] = [made.run.newIncarnation('a'), made.run.newIncarnation('b')]
      const [near, far] = [new PeerNotes(() => made.run.nowUs), new PeerNotes(() => made.run.nowUs)]
      made.network.peers('a', a).listen({ host: 'a', port: 1 }, accepting(far), () => {})
      made.network.peers('b', b).open({ host: 'a', port: 1 }, 'control', bytes('hello'), near)
      made.pass(at * 50)
      made.run.end(at % 2 === 0 ? a : b)
      made.pass(20 * SECOND)
      const survivor = at % 2 === 0 ? near : far
      const met = at % 2 === 0 || survivor.stream !== null
      if (met) ends.push(survivor.events.at(-1))
    }
    expect(new Set(ends)).toEqual(new Set(['closed broken']))
    expect(ends.length).toBeGreaterThan(25)
  })

  test('neither sends nor connects in the rest of its turn', () => {
    const pair = peerPair()
    const ghost = new PeerNotes(() => pair.run.nowUs)
    pair.run.post(1, pair.b, () => {
      pair.run.end(pair.b)
      pair.near.stream?.send(bytes('from the grave'))
      pair.peersOfB.open(pair.at, 'control', bytes('hello'), ghost)
      pair.peersOfB.listen(
        { host: 'b', port: 1 },
        () => ({ refused: '' }),
        () => expect.unreachable(),
      )
    })
    pair.pass(10 * SECOND)
    expect(pair.far.events).toEqual(['closed broken'])
    expect(ghost.events).toEqual([])
    expect(pair.network.host('b').ports.size).toBe(0)
  })

  test('closes its byte streams for its clients', () => {
    const pair = bytePair()
    pair.far.stream?.write([bytes('last words')])
    pair.pass(10_000)
    pair.run.end(pair.a)
    pair.pass(SECOND)
    expect(pair.near.text).toBe('last words')
    expect(pair.near.events.at(-1)).toMatch(/^closed /)
  })

  test('does not stop a close that was on its way to another process', () => {
    const pair = bytePair()
    pair.far.stream?.pause()
    pair.near.stream?.write([new Uint8Array(2_000_000)])
    pair.near.stream?.close()
    pair.pass(1000)
    pair.run.end(pair.b)
    pair.far.stream?.resume()
    pair.pass(SECOND)
    expect(pair.far.events.at(-1)).toMatch(/^closed /)
    expect(pair.far.text.length).toBeLessThan(2_000_000)
  })
})

describe('A machine that loses its power', () => {
  test('is silent: peers notice it only by their keepalive, and a probe ends with "unknown"', () => {
    const pair = peerPair()
    pair.network.power('a', false)
    pair.run.end(pair.a)
    const offUs = pair.run.nowUs
    expect(probed(pair)).toEqual(['unknown', 500_000])
    expect(pair.near.events).toEqual(['opened welcome'])
    pair.pass(10 * SECOND)
    expect(pair.near.events).toEqual(['opened welcome', 'closed broken'])
    expect(pair.near.lastUs - offUs).toBeGreaterThan(2 * SECOND)
    pair.network.power('a', true)
    expect(probed(pair)[0]).toBe('refused')
  })

  test('resets a byte stream when it has power again and receives data, and not before', () => {
    const pair = bytePair()
    pair.network.power('a', false)
    pair.run.end(pair.a)
    pair.pass(30 * SECOND)
    pair.network.power('a', true)
    pair.pass(30 * SECOND)
    expect(pair.near.events).toEqual(['opened'])
    pair.near.stream?.write([bytes('is anybody there')])
    pair.pass(SECOND)
    expect(pair.near.events.length).toBe(2)
    expect(pair.near.events[1]).toMatch(/ECONNRESET/)
  })

  test('answers data that was sent without power with a reset', () => {
    const pair = bytePair()
    pair.network.power('a', false)
    pair.run.end(pair.a)
    pair.near.stream?.write([bytes('is anybody there')])
    pair.pass(30 * SECOND)
    expect(pair.near.events).toEqual(['opened'])
    pair.network.power('a', true)
    pair.pass(SECOND)
    expect(pair.near.events[1]).toMatch(/ECONNRESET/)
  })

  test('accepts a connection attempt that is repeated until it has power again', () => {
    const pair = peerPair()
    pair.network.power('a', false)
    pair.run.end(pair.a)
    const late = new PeerNotes(() => pair.run.nowUs)
    pair.peersOfB.open(pair.at, 'control', bytes('hello'), late)
    pair.pass(SECOND)
    pair.network.power('a', true)
    const far = new PeerNotes(() => pair.run.nowUs)
    pair.network.peers('a', pair.run.newIncarnation('a#2')).listen(pair.at, accepting(far), () => {})
    pair.pass(SECOND)
    expect(late.events).toEqual(['opened welcome'])
  })
})

describe('A process that is stopped for a while', () => {
  test('receives all frames when it continues', () => {
    const pair = peerPair()
    pair.run.pause(pair.a)
    for (const frame of ['one', 'two', 'three']) pair.near.stream?.send(bytes(frame))
    pair.pass(2 * SECOND)
    expect(pair.far.events).toEqual([])
    expect(probed(pair)[0]).toBe('alive')
    pair.run.resume(pair.a)
    pair.pass(1000)
    expect(pair.far.events).toEqual(['one', 'two', 'three'])
  })

  test('is considered dead by its peers, and finds its streams closed when it continues', () => {
    const pair = peerPair()
    pair.run.pause(pair.a)
    pair.near.stream?.send(bytes('one'))
    pair.pass(12 * SECOND)
    expect(pair.near.events).toEqual(['opened welcome', 'closed broken'])
    expect(pair.far.events).toEqual([])
    pair.run.resume(pair.a)
    pair.pass(SECOND)
    expect(pair.far.events).toEqual(['one', 'closed broken'])
  })

  test('accepts no connections meanwhile', () => {
    const pair = peerPair()
    pair.run.pause(pair.a)
    const late = new PeerNotes(() => pair.run.nowUs)
    pair.peersOfB.open(pair.at, 'control', bytes('hello'), late)
    pair.pass(6 * SECOND)
    expect(late.events).toEqual(['closed broken'])
  })
})

describe('A message that is lost', () => {
  test('breaks its stream for both ends, after the earlier messages', () => {
    const lengths = new Set<number>()
    for (const seed of SEEDS) {
      const pair = peerPair(seed)
      pair.network.faults = { ...pair.network.faults, breakPer10k: 200, deliverAfterBreakPercent: 95 }
      for (let frame = 0; frame < 200; frame++) pair.near.stream?.send(bytes(`${frame}`))
      pair.pass(SECOND)
      const frames = pair.far.events.slice(0, -1)
      expect(pair.far.events.at(-1)).toBe('closed broken')
      expect(pair.near.events.at(-1)).toBe('closed broken')
      expect(frames).toEqual(frames.map((_, at) => `${at}`))
      expect(pair.near.stream?.send(bytes('late'))).toBe(false)
      lengths.add(frames.length)
    }
    expect(lengths.size).toBeGreaterThan(3)
  })

  test('and sent again arrives late, and so do all later messages', () => {
    const pair = peerPair('a', { retransmitPer10k: 1000, retransmitMeanUs: 100_000 })
    for (let frame = 0; frame < 100; frame++) {
      pair.near.stream?.send(bytes(`${frame}`))
      pair.pass(100)
    }
    expect(pair.far.events.length).toBeLessThan(100)
    pair.pass(SECOND)
    expect(pair.far.events).toEqual(Array.from({ length: 100 }, (_, at) => `${at}`))
  })
})

describe('Between two hosts', () => {
  test('all streams can be broken at once without affecting other hosts', () => {
    const pair = peerPair()
    const other = new PeerNotes(() => pair.run.nowUs)
    pair.network.peers('c', pair.run.newIncarnation('c')).open(pair.at, 'control', bytes('hello'), other)
    pair.pass(SECOND)
    pair.network.breakStreams('a', 'b')
    pair.pass(SECOND)
    expect(pair.near.events).toEqual(['opened welcome', 'closed broken'])
    expect(other.events).toEqual(['opened welcome'])
  })

  test('a clog delays messages until its end', () => {
    const pair = peerPair()
    pair.network.clog('b', 'a', pair.run.nowUs + 2 * SECOND)
    pair.near.stream?.send(bytes('one'))
    pair.far.stream?.send(bytes('back'))
    pair.pass(1.9 * SECOND)
    expect([pair.far.events, pair.near.events]).toEqual([[], ['opened welcome', 'back']])
    pair.pass(SECOND)
    expect(pair.far.events).toEqual(['one'])
  })
})

describe('Byte streams', () => {
  test('arrive in other chunks than they were written in', () => {
    const pair = bytePair('a', { delayMinUs: 1, delayMeanUs: 1 })
    let written = ''
    for (let at = 0; at < 500; at++) {
      const content = `request ${at};`
      written += content
      pair.near.stream?.write([bytes(content.slice(0, 4)), bytes(content.slice(4))])
      if (at % 3 === 0) pair.pass(500)
    }
    pair.pass(SECOND)
    expect(pair.far.text).toBe(written)
    const sizes = new Set(pair.far.chunks)
    expect(sizes.has(1)).toBe(true)
    expect(Math.max(...pair.far.chunks)).toBeGreaterThan(12)
    expect(pair.far.chunks.length).toBeGreaterThan(100)
  })

  test('are read from the buffers of the writer until its callback runs', () => {
    let spoilt = 0
    for (const seed of SEEDS) {
      const pair = bytePair(seed)
      for (let at = 0; at < 20; at++) {
        const content = bytes('sound')
        pair.near.stream?.write([content])
        content.fill(0x78)
        pair.pass(1000)
      }
      if (pair.far.text.includes('xxxxx')) spoilt++
    }
    expect(spoilt).toBeGreaterThan(4)
  })
})

test('different hosts can listen on the same port', () => {
  const { run, network, pass } = bench()
  const incarnation = run.newIncarnation('a')
  const errors: string[] = []
  const streams = network.streams('a', incarnation)
  const listen = (host: string, port: number): void =>
    streams.listen(
      { host, port },
      () => ({}) as never,
      (error, listener) =>
        errors.push(error === null ? `${listener.address.host}:${listener.address.port}` : error.code),
    )
  listen('a', 9092)
  listen('0.0.0.0', 9092)
  listen('elsewhere', 9093)
  listen('', 9093)
  pass(10)
  network.peers('a', incarnation).listen(
    { host: 'a', port: 9092 },
    () => ({ refused: '' }),
    (error) => errors.push(error?.code ?? ''),
  )
  pass(10)
  expect(errors.toSorted()).toEqual([':9093', 'EADDRINUSE', 'EADDRINUSE', 'EIO', 'a:9092'].toSorted())
})
