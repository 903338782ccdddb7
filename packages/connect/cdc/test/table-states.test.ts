import type { Properties, SourceMap, SourcePosition } from '@millrace/connect'
import { describe, expect, inject, it } from 'vitest'
import { drawOf } from '../../connect/test/draw.ts'
import { type Reason, TableStates } from '../src/table-states.ts'
import { parsed } from './configs.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const TABLES = ['shop.a', 'shop.b']

function restored(offsets: readonly SourcePosition[] = [], settings: Properties = {}): TableStates {
  const states = new TableStates({
    config: { ...parsed({ 'topic.prefix': 't', ...settings }), 'snapshot.mode': 'initial' },
    log: { info: () => undefined, warn: () => undefined },
  })
  states.restore(offsets)
  return states
}

/** Commits the unsaved states one by one, and yields the stored offsets after each. */
function* commits(states: TableStates, stored: Map<string, SourcePosition>): Generator<SourcePosition[]> {
  for (const item of states.saveWith([null])) {
    if (item === null) continue
    const { sourcePartition, sourceOffset } = item
    if (sourceOffset === null) stored.delete(JSON.stringify(sourcePartition))
    else stored.set(JSON.stringify(sourcePartition), { sourcePartition, sourceOffset })
    yield [...stored.values()]
  }
}

/** What is really wrong with a topic. */
interface Topic {
  hasExtraRows: boolean
  lacksRows: boolean
  isBeingRead: boolean
}

const isWrong = (topic: Topic): boolean => topic.hasExtraRows || topic.lacksRows || topic.isBeingRead

/** The events that a connector reports, each with its effect on the topic. */
function eventsOf(states: TableStates, table: string, topic: Topic): readonly (() => void)[] {
  const event = (report: () => void, effect: Partial<Topic>) => (): void => {
    report()
    Object.assign(topic, effect)
  }
  const mark = (reason: Reason) => () => states.mark(table, reason)
  const repair = (between?: Reason) => (): void => {
    const markId = states.markId(table)
    if (between !== undefined) states.mark(table, between)
    states.onRepaired(table, markId)
  }
  const ifReading = (effect: Partial<Topic>): Partial<Topic> => (topic.isBeingRead ? effect : {})
  const corrected = { hasExtraRows: false, lacksRows: false }
  return [
    event(mark('former'), { hasExtraRows: true }),
    event(mark('altered'), { lacksRows: true }),
    event(() => states.beginRead(table), { isBeingRead: true, lacksRows: false }),
    event(() => states.finishRead(table), ifReading({ isBeingRead: false })),
    event(() => states.abandonRead(table), ifReading({ isBeingRead: false, lacksRows: true })),
    event(() => states.onTruncated(table), corrected),
    event(repair(), corrected),
    event(repair('missed'), { hasExtraRows: true }),
  ]
}

describe('the states of tables', () => {
  it(`name exactly the wrong topics after random events and restarts (seed ${SEED})`, () => {
    const draw = drawOf(SEED)
    const stored = new Map<string, SourcePosition>()
    const topics = TABLES.map(() => ({ hasExtraRows: false, lacksRows: false, isBeingRead: false }))
    let states = restored()
    for (let step = 0; step < 1_000 * inject('depth'); step++) {
      const index = draw(0, TABLES.length - 1)
      const [table, topic] = [TABLES[index] as string, topics[index] as Topic]
      const wasWrong = isWrong(topic)
      const events = eventsOf(states, table, topic)
      events[draw(0, events.length - 1)]?.()
      // No partial commit may hide a table that is wrong both before and after the event.
      const hiding = [...commits(states, stored)].filter((offsets) => !restored(offsets).status.includes(table))
      expect(wasWrong && isWrong(topic) ? hiding : []).toEqual([])
      if (draw(0, 3) === 0) states = restored([...stored.values()])
      expect(TABLES.map((name) => states.status.includes(name))).toEqual(topics.map(isWrong))
      expect(states.status === '').toBe(!topics.some(isWrong))
    }
  })

  it('continue the marks of earlier releases, and count other tables as whole', () => {
    const mark = (server: string, table: string): { sourcePartition: SourceMap; sourceOffset: SourceMap } => ({
      sourcePartition: { server, stale_table: table },
      sourceOffset: { id: 'one', reasons: 'former,missed' },
    })
    const states = restored([mark('t', 'shop.a'), mark('other', 'shop.b')])
    expect(states.reasonsOf('shop.a')).toEqual(['former', 'missed'])
    expect(states.tables).toEqual(['shop.a'])
    expect(states.saveWith(['item'])).toEqual(['item'])
    states.onRepaired('shop.a', 'one')
    expect(states.status).toBe('')
  })

  it.each<[Properties, Reason, string]>([
    [{}, 'gap', '; repairing the topic of shop.a'],
    [{ 'skipped.operations': 't' }, 'altered', '; repairing the topic of shop.a'],
    [{ 'skipped.operations': 't' }, 'gap', 'of shop.a: skipped.operations contains t'],
    [{ 'skipped.operations': 'u' }, 'altered', 'to its rows: skipped.operations contains u'],
    [{ 'reread.exclude.list': 'shop.a' }, 'missed', 'may lack changes: reread.exclude.list matches it'],
    [{ 'reread.exclude.list': 'shop.a' }, 'requested', '; repairing the topic of shop.a'],
  ])('with %j say for the reason %s: %s', (settings, reason, status) => {
    const states = restored([], settings)
    states.mark('shop.a', reason)
    expect(states.status).toContain(status)
    expect(states.repairable).toEqual(status.includes('repairing') ? ['shop.a'] : [])
  })

  it('warn after a failed repair until one succeeds', () => {
    const states = restored()
    states.mark('shop.a', 'missed')
    states.onRepairFailed('shop.a', 'it is locked')
    expect(states.status).toBe('; warning: the topic of shop.a may lack changes: it is locked')
    states.onRepaired('shop.a', states.markId('shop.a'))
    expect(states.status).toBe('')
  })

  it('wait for an item to be saved with', () => {
    const states = restored()
    states.beginRead('shop.a')
    expect(states.saveWith([])).toEqual([])
    expect(states.saveWith(['item'])).toEqual([
      { sourcePartition: { server: 't', read_table: 'shop.a' }, sourceOffset: { reading: true } },
      'item',
    ])
  })
})
