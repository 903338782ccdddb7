import type { ClusterSnapshot } from '@millrace/diagnostics'
import type { SchemaRegistry, SchemaType } from '@millrace/registry'
import { type PageRequest, Refusal } from '../page.ts'
import { visibleSubjects } from './subject-permissions.ts'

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
/** An older list is not shown. */
const KEPT_MS = 60_000

type Latest = Omit<SubjectState, 'topic'>

interface Read {
  readonly subjects: Promise<readonly Latest[]>
  readonly atMs: number
}

/** A registry can have thousands of subjects, so all users share one cache. */
const lists = new WeakMap<SchemaRegistry, Read>()

export function registryOf({ cluster }: PageRequest): SchemaRegistry {
  if (cluster.schemas) return cluster.schemas
  throw new Refusal(
    404,
    'This console has no schema registry.',
    'Start it with a registry URL: millrace console --registry http://registry:8081',
  )
}

/** All subjects that the user may see. */
export async function subjectsOf(request: PageRequest): Promise<readonly SubjectState[]> {
  const all = await latestOf(registryOf(request), request.nowMs)
  const visible = await visibleSubjects(
    all.map(({ name }) => name),
    request,
  )
  return all
    .filter(({ name }) => visible.has(name))
    .map((subject) => ({ ...subject, topic: topicOfSubject(subject.name, request.snapshot) }))
}

/** For a large registry this takes seconds, so users see the cached list while it is reloaded. */
async function latestOf(registry: SchemaRegistry, nowMs: number): Promise<readonly Latest[]> {
  const last = lists.get(registry)
  const known = last !== undefined && Math.abs(nowMs - last.atMs) < KEPT_MS ? last : undefined
  if (known !== undefined && Math.abs(nowMs - known.atMs) < FRESH_MS) return known.subjects
  const subjects = registry.admin
    .latestSchemas()
    .then((all) => all.map(({ subject: name, version, id, type }) => ({ name, version, id, type })))
  lists.set(registry, { subjects: known?.subjects ?? subjects, atMs: nowMs })
  const done = subjects.then(
    () => lists.set(registry, { subjects, atMs: nowMs }),
    // The next request retries, and shows the error.
    () => lists.delete(registry),
  )
  if (known === undefined) await done
  return known?.subjects ?? subjects
}

/**
 * Subjects are named `TOPIC-key`, `TOPIC-value` or `TOPIC-RECORD`; those that are named after a record alone belong to no topic. Only the last part is taken off:
 * `shop-bank-value` is of `shop-bank`, also for users who only see `shop`.
 */
export function topicOfSubject(subject: string, { topics }: Pick<ClusterSnapshot, 'topics'>): string | null {
  const topic = subject.slice(0, Math.max(0, subject.lastIndexOf('-')))
  return topics.has(topic) ? topic : null
}
