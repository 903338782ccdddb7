// Two tables that model nested folders and files, with foreign keys in both source and target. The tables share one
// topic, so that the order of changes across them is preserved.
import { type Dialect, type Draw, pick, type Side, type Table, type ValueKind } from './dialect.ts'

export const DIRECTORIES = 'folders'
export const FILES = 'files'
/**
 * The number of distinct IDs to draw from. A parent always has a lower `id % IDS` than its children, which rules out
 * cycles.
 */
const IDS = 30

export function treeTables({ kinds }: Dialect): readonly Table[] {
  const kind = kinds.find(({ sql }) => sql === 'integer') as ValueKind
  const columns = [{ name: 'parent', kind, isNullable: true, since: 0 }]
  return [DIRECTORIES, FILES].map((name) => ({ name, columns, key: ['id'], epoch: 1, hasTarget: true }))
}

/**
 * Returns the DDL for both databases. The source may use cascading foreign keys only if the database logs cascaded
 * changes. If the source cascades, so does the target. If not, a random choice decides whether the target cascades.
 */
export function createTree({ logsCascades }: Dialect, draw: Draw): Record<Side, readonly string[]> {
  const create = (cascades: boolean): readonly string[] =>
    [DIRECTORIES, FILES].map(
      (name) =>
        `CREATE TABLE ${name} (id integer PRIMARY KEY, epoch integer NOT NULL, parent integer, FOREIGN KEY (parent) REFERENCES ${DIRECTORIES} (id)${cascades ? ' ON DELETE CASCADE ON UPDATE CASCADE' : ''})`,
    )
  const cascades = logsCascades && draw(3) > 0
  return { source: create(cascades), target: create(cascades || draw(3) > 0) }
}

/** Draws changes to the tree. Some may violate a foreign key. */
export function changeTree(dialect: Dialect, draw: Draw): readonly string[] {
  const id = draw(IDS)
  const below = (limit: number): string => `(SELECT max(id) AS found FROM ${DIRECTORIES} WHERE id < ${limit}) AS near`
  const parent = (): string => `(SELECT found FROM ${below(draw(id + 1))})`
  const add = (table: string, own: number, limit: number): string =>
    `INSERT INTO ${table} (id, epoch, parent) SELECT ${own}, 1, found FROM ${below(limit)} WHERE true ${dialect.upsert(['id'], `epoch = ${draw(1_000)}`)}`
  const grow = [id, draw(IDS), draw(IDS)].flatMap((own) => [
    add(DIRECTORIES, own, draw(own + 1)),
    add(FILES, draw(5 * IDS), own + 1),
  ])
  const moveChildren = [DIRECTORIES, FILES].map(
    (table) => `UPDATE ${table} SET parent = ${parent()} WHERE parent = ${id}`,
  )
  const remove = `DELETE FROM ${DIRECTORIES} WHERE id = ${id}`
  return pick(draw, [
    grow,
    grow,
    grow,
    [...moveChildren, remove],
    [...moveChildren, remove],
    [`DELETE FROM ${FILES} WHERE parent = ${id}`, remove],
    [`UPDATE ${DIRECTORIES} SET parent = ${parent()} WHERE id = ${id}`],
    [`UPDATE ${DIRECTORIES} SET id = id + ${IDS * (1 + draw(50))} WHERE id = ${id}`],
  ])
}
