import { expect, inject, it } from 'vitest'
import { drawOf } from '../../connect/test/draw.ts'
import { TableFiles } from '../src/tables/table-files.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const TABLE = { id: 1, path: ['s', 'a'], partitions: [] } as const

it(`a new default is reported exactly if rows in the topic lack it, in any order of events (seed ${SEED})`, () => {
  const draw = drawOf(SEED)
  for (let round = 0; round < 500 * inject('depth'); round++) {
    let files = new TableFiles('{"files":{},"truncated":[]}')
    const state = { columns: 1, searchedColumns: 1, hasRows: draw(0, 1) === 0, lacksDefault: false, isNamed: false }
    const events = {
      addDefault() {
        state.columns++
        state.lacksDefault ||= state.hasRows
      },
      insert() {
        files.onChange(TABLE.id, state.columns)
        state.hasRows = true
      },
      read() {
        files.onRead(TABLE.id, state.columns)
        if (!state.hasRows) files.setUnused(TABLE.id)
        state.lacksDefault = state.isNamed = false
      },
      restart: () => void (files = new TableFiles(files.text)),
      search() {
        const filledColumn = state.hasRows && state.columns > state.searchedColumns ? state.columns : 0
        const changes = [{ table: TABLE, filledColumn, rewrite: null, isReplaced: false }]
        if (files.apply({ tables: [TABLE], files: {}, columns: {}, keys: {}, changes }).has(TABLE)) state.isNamed = true
        state.searchedColumns = state.columns
      },
    }
    const names = Object.keys(events) as (keyof typeof events)[]
    const history = ['read', ...Array.from({ length: draw(1, 8) }, () => names[draw(0, 4)]), 'search'] as const
    for (const name of history) events[name ?? 'search']()
    expect(state.isNamed, `the warning after ${history.join()}`).toBe(state.lacksDefault)
  }
})
