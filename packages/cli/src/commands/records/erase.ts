import { setTimeout } from 'node:timers/promises'
import { countText, isoTime, listText, pluralize, sizeText, textLines } from '@millrace/base'
import type { Client, ErasureStatus } from '@millrace/client'
import { toSelections } from '@millrace/client/internal'
import { type ErasurePlan, type ErasureRequest, planErasure } from '@millrace/operations'
import { RecordDecoder } from '@millrace/query'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { partlyDone, UsageError } from '../../failure.ts'
import { displayName, note, print, printJson } from '../../output.ts'
import { openRegistry, type RegistryOptions, toCliError } from '../../schemas/registry-access.ts'
import { StatusLine } from '../../status-line.ts'
import { readText } from '../../text-files.ts'

interface EraseFlags extends ClusterOptions, ConfirmOptions, RegistryOptions {
  readonly topic?: readonly string[]
  readonly key?: readonly string[]
  readonly prefix?: readonly string[]
  readonly keysFrom?: string
  readonly hex?: boolean
  readonly deadLetterTopic?: readonly string[]
  readonly exact?: boolean
  readonly wait: boolean
  readonly status?: true | readonly string[]
}

/** `places` says where the user has given each key and prefix, so that no message needs to repeat one. */
type PlacedRequest = ErasureRequest & { readonly places: ReadonlyMap<Uint8Array, string> }

/** What editors and spreadsheets add to a key without showing it. */
const INVISIBLE = /^[\s\p{Cf}]|[\s\p{Cf}]$|\p{Cc}/u
const LISTED_PLACES = 20
const POLL_MS = 300
const PROGRESS = { loggedMs: 10_000 }

/** Erases keys from topics and waits for the receipt, or shows the status of erasures. */
export async function erase(flags: EraseFlags): Promise<void> {
  if (flags.status !== undefined) return withClient(flags, (client) => showStatus(client, flags))
  const request = await readRequest(flags)
  await withClient(flags, async (client) => {
    const plan = flags.exact === true ? exactPlan(request) : await searchTopics(client, request)
    const selections = plan.erasures.flatMap((erasure) => erasure.selections)
    for (const selection of selections) await client.admin.erase(selection, { validateOnly: true })
    for (const warning of warningsOf(plan, request)) note(warning)
    const effects = (): string[] =>
      plan.erasures.map(({ topic, records }) =>
        flags.exact === true
          ? `Topic ${topic} will lose all records with these keys.`
          : `Topic ${topic} will lose ${pluralize(records, 'record')}.`,
      )
    if (!(await confirm(flags, { question: 'Erase these records for good, also from backups?', effects }))) return
    const ids: string[] = []
    try {
      for (const selection of selections) ids.push((await client.admin.erase(selection)).id)
    } catch (error) {
      throw ids.length === 0
        ? error
        : partlyDone(`${pluralize(ids.length, 'erasure was', 'erasures were')} recorded.`, error)
    }
    note(`The cluster goes on even if you interrupt this command: millrace erase --status ${ids.join(' ')}`)
    printAll(await (flags.wait ? awaitReceipts(client, ids) : describe(client, ids)), flags)
  })
}

async function readRequest(flags: EraseFlags): Promise<PlacedRequest> {
  const { topic: topics = [], key = [], prefix = [], hex = false } = flags
  const places = new Map<Uint8Array, string>()
  const toBytes = ([text, place]: readonly [string, string]): Uint8Array => {
    if (text === '') throw new UsageError(`${place} is empty.`, 'Check the variable that should hold it.')
    if (hex && !/^([\da-f]{2})*$/i.test(text))
      throw new UsageError(`--hex: ${place} is not hexadecimal.`, 'Write two digits for each byte, as in 00ff.')
    const bytes = Buffer.from(text, hex ? 'hex' : 'utf8')
    places.set(bytes, place)
    return bytes
  }
  const numbered = (texts: readonly string[], option: string): [string, string][] =>
    texts.map((text, at) => [text, `${option} no. ${at + 1}`])
  const keys = Array.from(new Map([...numbered(key, '--key'), ...readKeys(flags)]), toBytes)
  const prefixes = numbered(prefix, '--prefix').map(toBytes)
  if (places.size === 0 && flags.keysFrom !== undefined)
    throw new UsageError(`${flags.keysFrom} has no keys.`, 'Write one key on each line.')
  if (topics.length === 0 || places.size === 0)
    throw new UsageError('Specify --topic, and --key, --prefix or --keys-from.', 'To list erasures, use --status.')
  const request = { topics, deadLetterTopics: flags.deadLetterTopic ?? [], keys, prefixes, places }
  return hex || flags.exact === true ? request : { ...request, decodeKeys: await openKeyDecoder(flags) }
}

/** Returns the keys of `--keys-from`, each with its line. */
function readKeys({ keysFrom: path, exact }: EraseFlags): [key: string, place: string][] {
  if (path === undefined) return []
  return textLines(readText(path, 'Check the path after --keys-from.')).flatMap((line, at): [string, string][] => {
    if (line.trim() === '') return []
    if (!INVISIBLE.test(line)) return [[line, `line ${at + 1}`]]
    throw new UsageError(
      `${path}, line ${at + 1} has a space at one end, a tab or an invisible character, so its key is unclear.`,
      `Remove it. If it belongs to the key, ${exact === true ? 'use --hex' : 'write the key as a JSON string'}.`,
    )
  })
}

async function openKeyDecoder(flags: RegistryOptions): Promise<NonNullable<ErasureRequest['decodeKeys']>> {
  const decoder = new RecordDecoder({ registry: await openRegistry(flags) })
  return async (records) => {
    await decoder.prepare(records, ['key'])?.catch((error: unknown) => {
      throw toCliError(error)
    })
    return records.map((record) => {
      const key = decoder.decodeWithSchema(record, 'key')
      return key && (key.error === null ? key.text : new Error(key.error))
    })
  }
}

function exactPlan({ topics, keys, prefixes }: ErasureRequest): ErasurePlan {
  const erasures = topics.map((topic) => ({
    topic,
    selections: toSelections({ topic }, keys, prefixes),
    records: 0,
    undecodable: 0,
  }))
  return { erasures, unchecked: [], unmatched: new Set() }
}

async function searchTopics(client: Client, request: ErasureRequest): Promise<ErasurePlan> {
  const line = new StatusLine(PROGRESS)
  const onProgress = (topic: string, records: number): void =>
    line.show(() => `Searching ${topic}: ${countText(records)} records read`)
  return planErasure(client, { ...request, onProgress }).finally(() => line.clear())
}

function warningsOf({ erasures, unchecked, unmatched }: ErasurePlan, { places }: PlacedRequest): string[] {
  const missing = [...places].filter(([item]) => unmatched.has(item)).map(([, place]) => place)
  const more = missing.length > LISTED_PLACES ? [`${countText(missing.length - LISTED_PLACES)} more`] : []
  const listed = listText([...missing.slice(0, LISTED_PLACES), ...more])
  const count = `${countText(missing.length)} of the ${countText(places.size)} keys and prefixes`
  return [
    ...(missing.length === 0
      ? []
      : [`No record has ${count}: ${listed}. Check their spelling. Binary keys need --hex.`]),
    ...unchecked.map((topic) => `Topic ${topic} is not covered, because this user may not read it.`),
    ...erasures
      .filter(({ undecodable }) => undecodable > 0)
      .map(
        ({ topic, undecodable }) =>
          `Topic ${topic} keeps ${pluralize(undecodable, 'record')} whose keys cannot be decoded. To erase those, use --hex.`,
      ),
  ]
}

async function showStatus(client: Client, flags: EraseFlags): Promise<void> {
  const { status = true } = flags
  const erasures = await (status === true ? client.admin.describeErasures() : describe(client, status))
  if (erasures.length === 0) note('The cluster remembers no erasure.')
  printAll(erasures, flags)
}

async function describe({ admin }: Client, ids: readonly string[]): Promise<readonly ErasureStatus[]> {
  const erasures = await admin.describeErasures({ ids })
  const unknown = ids.find((id) => !erasures.some((erasure) => erasure.id === id))
  if (unknown === undefined) return erasures
  throw new UsageError(`Erasure ${displayName(unknown)} is unknown.`, 'List the erasures: millrace erase --status')
}

async function awaitReceipts({ admin }: Client, ids: readonly string[]): Promise<readonly ErasureStatus[]> {
  const line = new StatusLine(PROGRESS)
  const told = new Set<string>()
  for (let before: readonly string[] = []; ; await setTimeout(POLL_MS)) {
    const erasures = await admin.describeErasures({ ids })
    const waiting = erasures.filter(({ finishedAt }) => finishedAt === null)
    if (waiting.length === 0 && erasures.length === ids.length) {
      line.clear()
      return erasures
    }
    // A problem that is gone at the next poll needs nobody's attention.
    const problems = waiting.flatMap(problemsOf)
    for (const problem of problems.filter((text) => before.includes(text) && !told.has(text))) {
      told.add(problem)
      line.clear()
      note(problem)
    }
    before = problems
    const [first] = waiting
    if (first !== undefined)
      line.show(() => `${first.topic}: ${progressOf(first)} (${waiting.length} of ${ids.length} left)`)
  }
}

function printAll(erasures: readonly ErasureStatus[], { json }: EraseFlags): void {
  for (const erasure of erasures) {
    const { id, topic, keys, prefixes, requestedAt, finishedAt } = erasure
    const what = listText([
      ...(keys > 0 ? [pluralize(keys, 'key')] : []),
      ...(prefixes > 0 ? [pluralize(prefixes, 'prefix', 'prefixes')] : []),
    ])
    const lines =
      finishedAt === null ? [`Not finished: ${progressOf(erasure)}.`, ...problemsOf(erasure)] : receiptOf(erasure)
    if (json === true) printJson(erasure)
    else
      print(`Erasure ${id} of ${what} in topic ${topic}, requested ${isoTime(requestedAt)}\n  ${lines.join('\n  ')}\n`)
  }
}

function receiptOf({ finishedAt, cleanBrokers, backupsExpireAt }: ErasureStatus): string[] {
  const disks = `the disks of ${cleanBrokers.length === 1 ? 'broker' : 'brokers'} ${listText(cleanBrokers)}`
  const finished = `Finished ${isoTime(finishedAt ?? 0)}`
  if (backupsExpireAt === null) return [`${finished}: ${disks} are clean, and no restore point has the records.`]
  return [
    `${finished}: ${disks}, the tiered segments and all later restore points are clean.`,
    `Earlier restore points are due to expire ${isoTime(backupsExpireAt)}. A restore leaves the records out.`,
  ]
}

function progressOf({ stage, pendingBrokers, pendingTiers, checkedBytes, totalBytes }: ErasureStatus): string {
  if (stage === 'tiers') return `rewriting the tiered segments of ${pluralize(pendingTiers, 'partition')}`
  if (stage !== 'logs') return 'waiting for the next restore point'
  const brokers = `${pendingBrokers.length === 1 ? 'broker' : 'brokers'} ${listText(pendingBrokers)}`
  return `waiting for ${brokers}, ${sizeText(checkedBytes)} of ${sizeText(totalBytes)} checked`
}

function problemsOf({ problems }: ErasureStatus): string[] {
  return problems.map(({ broker, message }) => `Broker ${broker}: ${displayName(message)}`)
}
