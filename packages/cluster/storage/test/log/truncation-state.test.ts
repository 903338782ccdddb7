import { describe, expect, it } from 'vitest'
import { TruncationState } from '../../src/log/truncation-state.ts'
import { Segment } from '../../src/segment/segment.ts'

const segments = (...bases: number[]): Segment[] => bases.map((base) => Segment.empty('/log', base, 0))

describe('a truncation', () => {
  it('may be undone until the journal has the last one', () => {
    const state = new TruncationState(3)
    state.onQueued()
    state.onQueued()
    expect(state.lastGroup).toBe(3)
    state.onJournaled(4)
    expect(state).toMatchObject({ isDelayed: false, mayBeUndone: true, isUnfinished: true })
    state.onJournaled(5)
    expect(state).toMatchObject({ mayBeUndone: false, isUnfinished: false, lastGroup: 5 })
    expect(() => state.onJournaled(6)).toThrow('not queued')
  })

  it('is merged with those that wait, and applied once their segments are discarded', () => {
    const state = new TruncationState(0)
    state.delayTruncation(50, segments(70, 60))
    state.delayTruncation(30, segments(40))
    state.delayTruncation(35, [])
    state.onDiscarded(1)
    expect(state.phase).toEqual({ kind: 'truncating', offset: 30, detached: segments(60, 40) })
    expect(state).toMatchObject({ isDelayed: true, mayBeUndone: true })
    expect(() => state.onApplied()).toThrow('still have their names')
    state.onDiscarded(2)
    state.onApplied()
    expect(state.phase).toEqual({ kind: 'applied' })
    expect(() => state.onApplied()).toThrow('no truncation')
    expect(() => state.onDiscarded(0)).toThrow('no truncation')
  })

  it('stays a restart when merged with one, and remembers the log start of the files', () => {
    const state = new TruncationState(0)
    state.delayRestart(200, segments(0), 10)
    state.delayRestart(300, [], 200)
    state.delayTruncation(310, [])
    expect(state.phase).toEqual({ kind: 'restarting', offset: 200, detached: segments(0), formerStart: 10 })
  })

  it('is covered by the next sync, unless it is a restart that is still delayed', () => {
    const state = new TruncationState(0)
    state.delayTruncation(5, [])
    state.markUnsynced('truncation')
    expect(state.unsynced).toBe('truncation')
    state.onSynced()
    expect(state.unsynced).toBeNull()
    state.markUnsynced('restart')
    state.markUnsynced('truncation')
    state.onSynced()
    expect(state.unsynced).toBe('restart')
    state.onApplied()
    state.onSynced()
    expect(state.unsynced).toBeNull()
  })

  it('is unfinished while a snapshot of its records remains', () => {
    const state = new TruncationState(0)
    state.addStaleSnapshot('7.snapshot')
    expect(state).toMatchObject({ mayBeUndone: false, isUnfinished: true, staleSnapshots: new Set(['7.snapshot']) })
    state.onSnapshotRemoved('7.snapshot')
    expect(state.isUnfinished).toBe(false)
  })
})
