import { type Client, escapeIdentifier, escapeLiteral } from 'pg'
import { formatLsn, parseLsn } from '../replication/position.ts'
import { queryWithTimeout } from '../server/connection.ts'

// Connectors store state in the SQL comments of the publications that they create. A comment can be changed in the same
// transaction as the publication's table list, and survives a crash.

const OWNER = 'The tables are chosen by the connector with the slot'
const CREATED = ', created at '
const UNREAD = '. It has not read the rows of '

/** A published table whose rows are not in the topics yet. */
export interface UnreadEntry {
  readonly id: number
  /** The name under which a read of its rows has begun, if one has. */
  readonly name?: string
}

interface FoundPublication {
  readonly id: string
  readonly comment: string | null
}

/** Returns a publication's comment, or undefined if the publication does not exist. */
export async function readComment(sql: Client, publication: string): Promise<string | null | undefined> {
  return (await find(sql, publication))?.comment
}

/** Returns the comment prefix that marks a publication as managed by the connector with this slot. */
export function ownerText(slot: string): string {
  return `${OWNER} ${slot}`
}

/** Whether a comment marks its publication as managed by a connector. */
export function isOwnComment(comment: string | null | undefined): boolean {
  return comment?.startsWith(OWNER) === true
}

/** Whether the connector with this slot manages a publication. */
export function belongsToSlot(comment: string | null | undefined, slot: string): boolean {
  return parseComment(comment).owner === ownerText(slot)
}

/**
 * Records the current LSN in a new publication's comment. The publication's OID is recorded too: after a restore from a
 * dump, the OID no longer matches, which shows that the LSN belongs to a different WAL.
 */
export async function recordCreation(sql: Client, publication: string, text: string): Promise<void> {
  const { rows } = await sql.query<{ origin: string }>(
    "SELECT pg_current_wal_insert_lsn()::text || ' as ' || oid::text AS origin FROM pg_publication WHERE pubname = $1",
    [publication],
  )
  await setComment(sql, publication, text + CREATED + (rows[0]?.origin ?? ''))
}

/** Replaces the LSN in the comment with a later one, before which the publication's only slot has no changes. */
export async function recordStart(sql: Client, publication: string, lsn: number): Promise<void> {
  const { id = '', comment = '' } = (await find(sql, publication)) ?? {}
  const { owner, text } = parseComment(comment)
  await setComment(sql, publication, `${owner}${CREATED}${formatLsn(lsn)} as ${id}${comment?.slice(text.length) ?? ''}`)
}

/**
 * Returns the LSN at which a publication was created, or 0 if it is unknown. PostgreSQL cannot send earlier changes
 * through the publication.
 */
export async function readCreationLsn(sql: Client, publication: string): Promise<number> {
  const found = await find(sql, publication)
  const [lsn = '', id] = parseComment(found?.comment).created.split(' as ')
  return id !== undefined && id === found?.id ? parseLsn(lsn) : 0
}

export async function unreadTables(sql: Client, publication: string): Promise<readonly UnreadEntry[]> {
  return parseComment(await readComment(sql, publication)).unread
}

export async function changeUnread(
  sql: Client,
  publication: string,
  change: (unread: readonly UnreadEntry[]) => readonly UnreadEntry[],
): Promise<void> {
  const { text, unread } = parseComment(await readComment(sql, publication))
  const next = change(unread).map(({ id, name }) => (name === undefined ? id : `${id} ${JSON.stringify(name)}`))
  await setComment(sql, publication, next.length > 0 ? text + UNREAD + [...new Set(next)].join(', ') : text)
}

interface ParsedComment {
  /** The comment without its list of unread tables. */
  readonly text: string
  readonly owner: string
  readonly created: string
  readonly unread: readonly UnreadEntry[]
}

function parseComment(comment: string | null | undefined): ParsedComment {
  const [text = '', ...rest] = (comment ?? '').split(UNREAD)
  const [owner = '', created = ''] = text.split(CREATED)
  const unread = Array.from(rest.join(UNREAD).matchAll(/(\d+)(?: ("(?:[^"\\]|\\.)*"))?/g), ([, id, name]) => ({
    id: Number(id),
    ...(name !== undefined && { name: JSON.parse(name) as string }),
  }))
  return { text, owner, created, unread }
}

async function find(sql: Client, publication: string): Promise<FoundPublication | undefined> {
  const { rows } = await sql.query<FoundPublication>(
    queryWithTimeout(
      "SELECT oid::text AS id, obj_description(oid, 'pg_publication') AS comment FROM pg_publication WHERE pubname = $1",
      [publication],
    ),
  )
  return rows[0]
}

async function setComment(sql: Client, publication: string, text: string): Promise<void> {
  await sql.query(queryWithTimeout(`COMMENT ON PUBLICATION ${escapeIdentifier(publication)} IS ${escapeLiteral(text)}`))
}
