// Steps that combine other steps while the PostgreSQL connector is stopped, so that it sees only their sum.
import assert from 'node:assert'
import type { SourcePosition } from '../../../../packages/connect/connect/src/index.ts'
import { isPartitioned, type Session, type Step } from './dialect.ts'
import type { Table } from './model.ts'
import { publicationMode, STEPS } from './postgres-steps.ts'
import { COMMON_STEPS, fill, TRAFFIC } from './steps.ts'

/** Steps whose traces in the catalog overwrite each other, if the connector does not look in between. */
const RELATED = {
  files: [
    'truncate a table',
    'truncate a partition',
    'truncate a partition',
    'vacuum or rebuild a table',
    'vacuum or rebuild a table',
    'attach a filled partition',
  ],
  logging: ['load rows while a table is unlogged', 'vacuum or rebuild a table'],
  entries: ['take a table out of the publication', "take a table out of the connector's publication, and put it back"],
  columns: [
    'add a column, and maybe backfill it',
    'drop a column and add it again, as Prisma does for a type that it cannot cast',
    'add a column with a default',
  ],
  names: [
    'rename a table',
    'drop a table and create it again',
    'change a replica identity',
    'create a partition',
    'drop a partition',
  ],
}

const REFILL: Step = {
  name: 'write to each partition',
  isHarmful: false,
  run: (table, session) => session.run(`${fill(session, table)} ${session.database.onConflict('id = excluded.id')}`),
}

function stepNamed(name: string): Step {
  return [...COMMON_STEPS, ...STEPS].find((step) => step.name === name) ?? assert.fail(`There is no step "${name}".`)
}

interface Outage extends Pick<Step, 'fits'> {
  readonly name: string
  /** The kinds of changes that the connector can notice across the outage. Default: all. */
  readonly kinds?: (session: Session) => readonly (keyof typeof RELATED)[]
  readonly begin?: (session: Session) => Promise<void>
  readonly end?: (session: Session) => Promise<void> | void
}

/** Returns a step that takes several related steps on each table while the connector is stopped. */
function outage({
  name,
  kinds = () => ['files', 'logging', 'entries', 'columns', 'names'],
  begin = (session) => session.stop(),
  end,
  ...rest
}: Outage): Step {
  async function run(_: Table, session: Session): Promise<void> {
    const { model } = session
    await session.check()
    await begin(session)
    for (const table of model.tables) {
      const kind = isPartitioned(table) && model.oneIn(2) ? 'files' : model.pick(kinds(session))
      const steps = [TRAFFIC, REFILL, ...RELATED[kind ?? 'files'].map(stepNamed)]
      // Without offsets, only an earlier change shows that a table has been outside of the publication.
      if (kind === 'entries') await session.run(`UPDATE ${table.name} SET id = id`)
      for (let left = model.draw(1, 5); left > 0; left--) {
        const step = model.pick(steps.filter((each) => each.fits?.(table, session) ?? true)) ?? TRAFFIC
        session.note(`${step.name}:`)
        await step.run(table, session)
      }
    }
    await end?.(session)
    await session.check()
  }
  return { ...rest, name: `change all tables during an outage that ${name}`, isHarmful: true, run }
}

/** Removes the field that earlier releases did not write. */
function beforeUpgrade(position: SourcePosition): SourcePosition {
  const { table_catalog: _, ...sourceOffset } = position.sourceOffset
  return { ...position, sourceOffset }
}

export const upgrade = (session: Session): void => session.editOffsets((offsets) => offsets.map(beforeUpgrade))

export const OUTAGES = [
  outage({ name: 'ends with a start' }),
  outage({ name: 'interrupts the first snapshot', begin: (session) => session.interruptFirstSnapshot() }),
  outage({ name: 'ends with a crash', end: (session) => session.startAndCrash() }),
  outage({
    name: 'ends with an interrupted snapshot',
    fits: (_, { settings }) => settings['snapshot.mode'] === 'always',
    end: (session) => session.startAndKill('r'),
  }),
  outage({
    name: 'ends with an upgrade',
    // Without a record, the connector cannot tell its own publication entries from those of a user.
    kinds: (session) => [
      'files',
      'columns',
      'names',
      ...(publicationMode(session) === 'disabled' ? (['entries'] as const) : []),
    ],
    end: upgrade,
  }),
  outage({
    name: 'ends with an offset reset',
    // Only the offsets tell which tables the topics have rows of, and which topic an odd name has.
    fits: (_, { model, readsNoRows }) => !readsNoRows && model.excluded.size === 0 && !model.hasOddNames,
    kinds: () => ['files', 'entries', 'columns'],
    end: (session) => session.editOffsets(() => []),
  }),
]
