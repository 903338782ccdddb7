import { setTimeout as sleep } from 'node:timers/promises'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import type { SchemaRegistry, SchemaType } from '@millrace/registry'
import { type PageRequest, PageError } from '../page.ts'
import { subjectFilter, userRegistry } from './user-schemas.ts'

/** The latest version of a subject. */
export interface SubjectState {
  readonly name: string
  readonly version: number
  readonly id: number
  readonly type: SchemaType
  /** The topic that has this schema; null if the subject name does not indicate one. */
  readonly topic: string | null
}

const FRESH_MS = 10_000
/** How long a page waits for the subject list to reload before falling back to the cached list. */
const WAIT_MS = 1_000
/** The maximum age of a cached list that is still shown. */
const KEPT_MS = 60_000

type Latest = Omit<SubjectState, 'topic'>

interface Read {
  readonly subjects: Promise<readonly Latest[]>
  readonly atMs: number
}

/** The cached subject list of each registry client. A registry can have thousands of subjects. */
const lists = new WeakMap<SchemaRegistry, Read>()

export function requireRegistry(request: PageRequest): SchemaRegistry {
  const registry = userRegistry(request)
  if (registry !== null) return registry
  throw new PageError(
    404,
    'This console has no schema registry.',
    'Start it with a registry URL: millrace console --registry http://registry:8081',
  )
}

/** All subjects that the user may see. */
export async function listSubjects(request: PageRequest): Promise<readonly SubjectState[]> {
  // If the registry filters the subjects by the user's ACLs, cache the list only briefly, because those ACLs may
  // change.
  const keptMs = request.visitor.schemas?.authorizesUser === true ? FRESH_MS : KEPT_MS
  const all = await readLatest(requireRegistry(request), request.nowMs, keptMs)
  const sees = await subjectFilter(request)
  return all
    .filter(({ name }) => sees(name))
    .map((subject) => ({ ...subject, topic: topicOfSubject(subject.name, request.snapshot) }))
}

/**
 * Reads the latest version of every subject. That takes seconds for a large registry, so a cached list younger than
 * `keptMs` is served during a reload.
 */
async function readLatest(registry: SchemaRegistry, nowMs: number, keptMs: number): Promise<readonly Latest[]> {
  const last = lists.get(registry)
  const known = last !== undefined && Math.abs(nowMs - last.atMs) < keptMs ? last : undefined
  if (known !== undefined && Math.abs(nowMs - known.atMs) < FRESH_MS) return known.subjects
  const subjects = registry.admin
    .latestSchemas()
    .then((all) => all.map(({ subject: name, version, id, type }) => ({ name, version, id, type })))
  lists.set(registry, { subjects: known?.subjects ?? subjects, atMs: nowMs })
  const done = subjects.then(
    () => lists.set(registry, { subjects, atMs: nowMs }),
    // Drop the cached list on failure, so that the next request retries and shows the error.
    () => lists.delete(registry),
  )
  await (known === undefined ? done : Promise.race([done, sleep(WAIT_MS, undefined, { ref: false })]))
  return lists.get(registry)?.subjects ?? subjects
}

/**
 * Returns the topic of a subject named `TOPIC-key`, `TOPIC-value` or `TOPIC-RECORD`, or null if that topic is unknown.
 * The topic name is everything before the last hyphen. For example, `shop-bank-value` belongs to `shop-bank`. If the
 * user cannot see that topic, the result is null, never `shop`.
 */
export function topicOfSubject(subject: string, { topics }: Pick<ClusterSnapshot, 'topics'>): string | null {
  const topic = subject.slice(0, Math.max(0, subject.lastIndexOf('-')))
  return topics.has(topic) ? topic : null
}
