import { runSteps } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import {
  decodeSnapshot,
  encodeSnapshot,
  snapshotHeader,
  type Snapshot,
  type SnapshotDecodeResult,
} from '../../src/quorum/snapshot-format.ts'

const snapshot: Snapshot = {
  index: 1234,
  term: 7,
  clusterId: 'AAAAAAAAAAAAAAAAAAAABQ',
  voters: [
    { id: 1, directoryId: 'AAAAAAAAAAAAAAAAAAAAAw' },
    { id: 2, directoryId: 'AAAAAAAAAAAAAAAAAAAABA' },
  ],
  addresses: [{ id: 1, address: { host: 'one', port: 9093 } }],
  content: Uint8Array.from({ length: 300 }, (_, at) => at & 255),
}

function file(of: Snapshot): Uint8Array {
  return Uint8Array.from([...encodeSnapshot(snapshotHeader(of), [of.content])].flatMap((part) => [...part]))
}

const decode = (bytes: Uint8Array): SnapshotDecodeResult => runSteps(decodeSnapshot(bytes))

describe('a snapshot file', () => {
  it('is read as it was written, also with empty content', () => {
    expect(decode(file(snapshot))).toEqual({ kind: 'valid', snapshot })
    const empty = { ...snapshot, content: new Uint8Array(0), voters: [] }
    expect(decode(file(empty))).toEqual({ kind: 'valid', snapshot: empty })
  })

  it('is damaged if any bit is flipped, and never taken for a newer version', () => {
    const whole = file(snapshot)
    for (let at = 0; at < whole.length; at++)
      for (let bit = 0; bit < 8; bit++) {
        const flipped = whole.slice()
        flipped[at] = (flipped[at] as number) ^ (1 << bit)
        expect(decode(flipped).kind).toBe('damaged')
      }
  })

  it('is damaged if it is too short or too long', () => {
    const whole = file(snapshot)
    for (let length = 0; length < whole.length; length++) expect(decode(whole.subarray(0, length)).kind).toBe('damaged')
    expect(decode(Uint8Array.from([...whole, 0])).kind).toBe('damaged')
    expect(decode(new Uint8Array(1000)).kind).toBe('damaged')
  })
})
