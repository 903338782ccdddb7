// Checks that a version can read what other versions have stored. A refusal needs proof: a key or value in a changelog
// or repartition topic. The topics are read only if the schemas have changed in a way that could fail.
import { isDeepStrictEqual } from 'node:util'
import { errorMessage, restoreCount } from '@millrace/base'
import type { Client, ConsumedRecord, Format, NewOffset, ReaderSchema } from '@millrace/client'
import { tailStart } from '@millrace/client/internal'
import { type Description, describe } from '../../graph/describe.ts'
import type { StoredVersion } from '../../graph/history.ts'
import { type Incompatibility, incompatibleError, renaming } from '../../graph/incompatibilities.ts'
import { Lineage } from '../../graph/lineage.ts'
import type { SourceNode } from '../../graph/node.ts'
import { changelogTopic, type SubTopology, tableSource, type Topology } from '../../graph/topology.ts'
import { isEnvironmentError } from '../../errors.ts'
import { orNothing } from '../../steps/tables.ts'
import { readMarker } from '../../task/event-time.ts'
import { keyText, latin1, withSortedFields } from '../../task/keys.ts'
import { preparation, readRow } from '../../task/source.ts'
import { extendedJson } from '../../json/extended-json.ts'
import { forState } from '../../task/state-format.ts'
import type { StoreSpec } from '../../task/store.ts'
import { READABLE, readTag, WriterSchemas } from '../../task/writer-schemas.ts'
import { committedStartOffsets, storeIds } from '../resume/changelog-start-offsets.ts'
import { findTopics } from '../topics.ts'
import { loadSchemas, readSchemaSets, type SchemaHistory, schemasId, setKey, storeSchemas } from './stored-schemas.ts'
import { compareWithStored, storedVersion } from './stored-topology.ts'

/** The number of unreadable entries at which a check stops waiting for later records that replace them. */
const MAX_UNREADABLE = 100_000
/** How many of the last records of each partition are examined if their schema was not recorded. */
const SAMPLE_SIZE = 1_000

/**
 * Loads the schemas of a topology, and rejects if they cannot read its state. Returns the function that stores them,
 * which must complete before a task writes a value. A starting task checks only schemas that have never been stored.
 */
export async function prepareSchemas(
  client: Client,
  topology: Topology,
  starting: 'worker' | 'task',
): Promise<() => Promise<void>> {
  const history = await loadSchemas(client, topology).catch((error: unknown) => {
    // While the registry is unavailable, the tasks wait for it and check instead. Global tables cannot wait for them.
    if (starting === 'worker' && isEnvironmentError(error) && topology.globals.stores.length === 0) return null
    throw error
  })
  const checked = starting === 'worker' ? history?.earlier.slice(-1) : history?.earlier
  if (history === null || checked?.some((set) => setKey(set) === setKey(history.own))) return async () => {}
  const refusals = await findUnreadable(client, topology, history)
  if (refusals.length > 0) throw incompatibleError(`This version of ${topology.name} would lose state`, refusals)
  return () => storeSchemas(client, topology.name, history.own)
}

/** A description has no formats. This property lends it the application's, even in another copy of the library. */
const CHECK = Symbol.for('millrace.streams.checkSchemas')

type Checkable = Description & { readonly [CHECK]?: (client: Client) => Promise<Incompatibility[]> }

/** Describes a topology so that `checkSchemas` can check its schemas. */
export function describeWithSchemas(topology: Topology): Description {
  const schemas = schemasId(topology)
  if (schemas === undefined) return describe(topology)
  const value: Checkable[typeof CHECK] = async (client) => {
    const { topology: running } = await compareWithStored(client, topology)
    const history = await loadSchemas(client, running)
    const isChecked = history === null || setKey(history.earlier.at(-1)) === setKey(history.own)
    return isChecked ? [] : findUnreadable(client, running, history)
  }
  return Object.defineProperty({ ...describe(topology), schemas }, CHECK, { value })
}

/** The part of `checkVersion` that concerns schemas. */
export async function checkSchemas(
  client: Client,
  program: Checkable,
): Promise<Record<'refusals' | 'warnings', Incompatibility[]>> {
  const check = program[CHECK]
  if (check !== undefined) return { refusals: await check(client), warnings: [] }
  const last = program.schemas === undefined ? undefined : (await readSchemaSets(client, program.application)).at(-1)
  if (last === undefined || last.id === program.schemas) return { refusals: [], warnings: [] }
  const why = 'the schemas have changed, and a description in JSON does not show whether they can read the state'
  return { refusals: [], warnings: [{ step: null, why, fix: 'Check the module that exports the application.' }] }
}

async function findUnreadable(client: Client, topology: Topology, history: SchemaHistory): Promise<Incompatibility[]> {
  const stored = await storedVersion(client, topology.name)
  if (stored === null) return []
  const commits = await client.admin.groups.offsets(topology.name)
  const check = new StateCheck({ client, topology, history, stored, commits })
  const [old, next] = [new Lineage(stored.description), new Lineage(describe(topology))]
  const found: Incompatibility[] = []
  for (const part of topology.parts) {
    for (const { name: step, stores } of part.steps.filter(({ name }) => old.steps.has(name) && next.steps.has(name)))
      for (const store of stores) {
        const problem = await check.ofStore(part, store)
        if (problem === null) continue
        found.push({ step, why: `${step} ${problem.why}`, fix: `${problem.fix} Or ${renaming(next, step)}` })
        break
      }
    for (const source of part.sources) found.push(...(await check.ofPending(source)))
  }
  return found
}

interface CheckDeps {
  readonly client: Client
  readonly topology: Topology
  readonly history: SchemaHistory
  readonly stored: StoredVersion
  readonly commits: readonly NewOffset[]
}

type Problem = Omit<Incompatibility, 'step'>

/** The records of a changelog that belong to its current step. */
interface Changelog {
  readonly part: SubTopology
  readonly store: StoreSpec
  readonly topic: string
}

const asStored = (key: unknown): Uint8Array => (extendedJson as Format<unknown>).encode(key, { topic: '', part: 'key' })

const UPGRADE_FIRST = 'First run this release of the library with the previous schema, so that it is recorded.'

class StateCheck {
  private readonly deps: CheckDeps

  constructor(deps: CheckDeps) {
    this.deps = deps
  }

  async ofStore(part: SubTopology, store: StoreSpec): Promise<Problem | null> {
    const changelog = { part, store, topic: changelogTopic(this.deps.topology.name, store) }
    return (await this.movedKeys(changelog)) ?? (await this.values(changelog)) ?? this.untaggedValues(changelog)
  }

  /** Checks the unprocessed records of a repartition topic. */
  async ofPending(source: SourceNode): Promise<Incompatibility[]> {
    const { topic, role, value } = source
    if (role !== 'repartition' || !this.mayFail(topic, value.readerSchema)) return []
    const start = (partition: number): number =>
      this.deps.commits.find((commit) => commit.topic === topic && commit.partition === partition)?.offset ?? 0
    const prepare = preparation([source])
    for await (const record of this.read(topic, start)) {
      if (record.value === null && readMarker(record.headers) !== null) continue
      await prepare?.(record)
      const { error } = orNothing(() => readRow(source, record, 0))
      if (error === undefined) continue
      const why = `an unprocessed record in ${topic} cannot be read: ${errorMessage(error.cause)}`
      return [{ step: null, why, fix: `Let the previous version process it first. ${READABLE}` }]
    }
    return []
  }

  /** Finds a stored key that its records would no longer have, because they decode differently. */
  private async movedKeys(changelog: Changelog): Promise<Problem | null> {
    const { history, topology } = this.deps
    const { topic, store } = changelog
    const own = history.own.topics[topic]?.key
    const last = history.earlier.findLast((set) => topic in set.topics)?.topics[topic]?.key
    if (store.keys.schema === undefined || own === undefined || last === own) return null
    const converter = WriterSchemas.of(store.keys.schema).converter(last ?? own, topic)
    const text = (key: unknown): string => keyText(topology.hasSortedKeys === true ? withSortedFields(key) : key)
    let hasFitting = false
    const moved = await this.findEntries(changelog, last === undefined ? SAMPLE_SIZE : Infinity, (bytes) => {
      const { value: key } = orNothing(() => store.keys.recordKey(store.keys.decode(bytes, { topic, part: 'key' })))
      if (key === null) return 'its keys were stored in another format'
      // The key is compared as a store returns it, in which the branch of an Avro union is a plain object.
      const { value: next } = orNothing(() => extendedJson.decode(asStored(converter.convert(key))))
      if (text(next) !== text(key)) return `the stored key ${text(key)} would be ${next ? text(next) : 'unreadable'}`
      if (last === undefined && !converter.keepsFields(key)) return `it lacks a field of the stored key ${text(key)}`
      hasFitting = true
      return null
    })
    const [example] = moved.values()
    // If an earlier library release has already stored keys of this schema, the others were left behind back then.
    if (example === undefined || (last === undefined && hasFitting)) return null
    return { why: `loses its state with the new key schema: ${example}`, fix: 'Keep the previous key schema.' }
  }

  private async values(changelog: Changelog): Promise<Problem | null> {
    const { topic, store, part } = changelog
    if (!this.mayFail(topic, store.value.readerSchema)) return null
    const source = tableSource(part, store.name)
    const format = source === undefined ? store.value : forState(source.value)
    const unreadable = await this.findEntries(changelog, Infinity, (_, value) => {
      const { error } = orNothing(() => format.decode(value, { topic, part: 'value' }))
      return error === undefined ? null : errorMessage((error.cause as Error).cause ?? error.cause)
    })
    // A table decodes its rows from its topic again, whose records may have the fields that the stored values lack.
    if (source !== undefined && unreadable.size > 0) {
      const prepare = preparation([source])
      for await (const record of this.read(source.topic, () => 0)) {
        await prepare?.(record)
        const row = record.key && record.value && orNothing(() => readRow(source, record, 0)).value
        if (row) unreadable.delete(latin1(store.keys.encode(row.key, { topic, part: 'key' })))
      }
    }
    const [example] = unreadable.values()
    if (example === undefined) return null
    return { why: `has stored values that the new schema cannot read: ${example}`, fix: READABLE }
  }

  /**
   * Earlier library releases did not record the schema of a value, so it is taken to be the first that this release
   * runs with. That is wrong if all recent values both lack fields of that schema and have others, as after a rename.
   */
  private async untaggedValues(changelog: Changelog): Promise<Problem | null> {
    const { topic, store } = changelog
    const { own, earlier } = this.deps.history
    const [reader, tag] = [store.value.readerSchema, own.topics[topic]?.value]
    if (reader === undefined || tag === undefined || store.role !== 'table' || store.shown !== undefined) return null
    if (store.topic !== undefined || earlier.some((set) => set.topics[topic]?.value !== undefined)) return null
    const converter = WriterSchemas.of(reader).converter(tag, topic)
    let hasFitting = false
    const foreign = await this.findEntries(changelog, SAMPLE_SIZE, (_, bytes) => {
      const { value } = orNothing(() => extendedJson.decode(bytes))
      const resolved = reader.resolve(structuredClone(value))
      hasFitting ||= readTag(bytes) !== null || isDeepStrictEqual(resolved, structuredClone(value))
      hasFitting ||= converter.keepsFields(resolved)
      return Object.keys(value ?? {}).join(', ')
    })
    const [fields] = foreign.values()
    if (hasFitting || fields === undefined) return null
    const why = `has stored values with the fields ${fields}, which were written with another, unrecorded schema`
    return { why, fix: UPGRADE_FIRST }
  }

  /** Whether a topic has had a value schema of which the reader may be unable to read some values. */
  private mayFail(topic: string, reader: ReaderSchema | undefined): boolean {
    const { own, earlier } = this.deps.history
    const tags = earlier.flatMap((set) => set.topics[topic]?.value ?? [])
    if (reader?.definition === undefined) return false
    const schemas = WriterSchemas.of(reader)
    return tags.some((tag) => tag !== own.topics[topic]?.value && !schemas.converter(tag, topic).isTotal)
  }

  /** Examines up to `limit` of the last records of each partition, and returns the findings for the live keys. */
  private async findEntries(
    { part, store, topic }: Changelog,
    limit: number,
    examine: (key: Uint8Array, value: Uint8Array) => string | null,
  ): Promise<Map<string, string>> {
    const { commits, stored } = this.deps
    const id = storeIds(part).get(store.name) ?? ''
    const start = (partition: number, end: number): number => {
      const own = commits.filter((commit) => commit.partition === partition)
      const { startOffsets, added = [] } = committedStartOffsets(part, own, stored.history.since)
      return added.includes(store.name) ? end : (startOffsets?.[id] ?? 0)
    }
    const found = new Map<string, string>()
    for await (const { key, value } of this.read(topic, start, limit)) {
      if (key === null) continue
      const finding = value === null ? null : examine(key, value)
      if (finding === null) found.delete(latin1(key))
      else if (found.set(latin1(key), finding).size >= MAX_UNREADABLE) break
    }
    return found
  }

  private async *read(
    topic: string,
    start: (partition: number, end: number) => number,
    count = Number.POSITIVE_INFINITY,
  ): AsyncGenerator<ConsumedRecord> {
    const { client } = this.deps
    const [found] = await findTopics(client, [topic])
    for (const partition of found?.partitions.keys() ?? []) {
      const { earliest, latest } = await client.admin.offsets(topic, partition)
      const range = { topic, partition, start: Math.max(earliest, start(partition, latest)), end: latest }
      const offset = await tailStart(client.admin, { ...range, restores: restoreCount(found) }, { count })
      const assign = [{ topic, partition, from: { offset } }]
      // Running workers delete the records of a repartition topic that they have processed.
      if (offset < latest) yield* client.consumer({ assign, until: 'end', onOutOfRange: 'earliest' })
    }
  }
}
