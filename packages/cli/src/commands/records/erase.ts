import { countText, listText, pluralize, textLines } from '@millrace/base'
import type { Client } from '@millrace/client'
import { toSelections } from '@millrace/client/internal'
import { type ErasurePlan, type ErasureRequest, planErasure } from '@millrace/operations'
import { RecordDecoder } from '@millrace/query'
import { eraseState, planStateErasure, purgeState, type StateErasurePlan } from '@millrace/streams'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { withClient } from '../../connect.ts'
import { partlyDone, UsageError } from '../../failure.ts'
import { note } from '../../output.ts'
import { openRegistry, type RegistryOptions, toCliError } from '../../schemas/registry-access.ts'
import { StatusLine } from '../../status-line.ts'
import { readText } from '../../text-files.ts'
import {
  awaitReceipts,
  coverageOf,
  describe,
  printAll,
  printApplication,
  PROGRESS,
  showStatus,
  type StatusFlags,
} from './erasure-receipts.ts'

interface EraseFlags extends StatusFlags, ConfirmOptions, RegistryOptions {
  readonly topic?: readonly string[]
  readonly key?: readonly string[]
  readonly prefix?: readonly string[]
  readonly keysFrom?: string
  readonly hex?: boolean
  readonly deadLetterTopic?: readonly string[]
  readonly exact?: boolean
  readonly wait: boolean
  readonly application?: readonly string[]
  readonly step?: readonly string[]
}

/** `places` says where the user has given each key and prefix, so that no message needs to repeat one. */
type PlacedRequest = ErasureRequest & { readonly places: ReadonlyMap<Uint8Array, string> }

/** What editors and spreadsheets add to a key without showing it. */
const INVISIBLE = /^[\s\p{Cf}]|[\s\p{Cf}]$|\p{Cc}/u
const LISTED_PLACES = 20

/** Erases keys from topics and waits for the receipt, or shows the status of erasures. */
export async function erase(flags: EraseFlags): Promise<void> {
  if (flags.status !== undefined) return withClient(flags, (client) => showStatus(client, flags))
  const request = await readRequest(flags)
  await withClient(flags, async (client) => {
    const applications = await planApplications(client, request, flags)
    const outputs = [...new Set(applications.flatMap((plan) => plan.outputs))]
    const inputs = { ...request, topics: request.topics.filter((topic) => !outputs.includes(topic)) }
    const first = flags.exact === true ? exactPlan(inputs) : await searchTopics(client, inputs)
    const plans = [
      first,
      ...(outputs.length === 0 ? [] : [await searchTopics(client, { ...request, topics: outputs })]),
    ]
    const erasures = plans.flatMap((plan) => plan.erasures)
    for (const selection of erasures.flatMap(({ selections }) => selections))
      await client.admin.erase(selection, { validateOnly: true })
    for (const warning of warningsOf(plans, request, flags)) note(warning)
    const effects = (): string[] => [
      ...erasures.map(({ topic, records }) =>
        flags.exact === true
          ? `Topic ${topic} will lose all records with these keys.`
          : `Topic ${topic} will lose ${pluralize(records, 'record')}.`,
      ),
      ...applications.flatMap(coverageOf),
    ]
    if (!(await confirm(flags, { question: 'Erase these records for good, also from backups?', effects }))) return
    const ids: string[] = []
    try {
      for (const selection of first.erasures.flatMap(({ selections }) => selections))
        ids.push((await client.admin.erase(selection)).id)
      if (applications.length > 0) note('If you interrupt this command, run it again.')
      else note(`The cluster goes on even if you interrupt this command: millrace erase --status ${ids.join(' ')}`)
      const searched = { ...inputs, encodedKeys: keysByTopic(erasures) }
      for (const plan of applications) for await (const id of eraseApplication(client, plan, searched)) ids.push(id)
    } catch (error) {
      throw ids.length === 0
        ? error
        : partlyDone(`${pluralize(ids.length, 'erasure was', 'erasures were')} recorded.`, error)
    }
    const receipts = await (flags.wait ? awaitReceipts(client, ids) : describe(client, ids))
    printAll(receipts, flags)
    for (const plan of applications) {
      const workers = await whileWaiting(plan, (onWait) => purgeState(client, plan, { onWait }))
      printApplication(plan, { workers, receipts }, flags)
    }
  })
}

/** An application may read the outputs of those before it. */
async function planApplications(
  client: Client,
  request: ErasureRequest,
  flags: EraseFlags,
): Promise<StateErasurePlan[]> {
  const { keys, prefixes } = request
  const plans: StateErasurePlan[] = []
  for (const application of new Set(flags.application)) {
    const topics = [...request.topics, ...plans.flatMap(({ outputs }) => outputs)]
    plans.push(await planStateErasure(client, application, { topics, steps: flags.step ?? [], keys, prefixes }))
  }
  return plans
}

/** Returns the bytes in which a search has found the keys. */
function keysByTopic(erasures: ErasurePlan['erasures']): ReadonlyMap<string, readonly Uint8Array[]> {
  const keysOf = ({ selections }: ErasurePlan['erasures'][number]): Uint8Array[] =>
    selections.flatMap(({ keys = [] }) => keys.map((key) => Buffer.from(key)))
  return new Map(
    Array.from(
      Map.groupBy(erasures, ({ topic }) => topic),
      ([topic, own]) => [topic, own.flatMap(keysOf)],
    ),
  )
}

/** Erases the state of an application, and then what it has written until then. Yields the IDs of the erasures. */
async function* eraseApplication(
  client: Client,
  plan: StateErasurePlan,
  inputs: ErasureRequest & Required<Pick<ErasureRequest, 'encodedKeys'>>,
): AsyncGenerator<string> {
  const { encodedKeys } = inputs
  const state = await whileWaiting(plan, (onWait) => eraseState(client, plan, { onWait, encodedKeys }))
  yield* state.erasureIds
  const erased = [...plan.request.topics.filter((topic) => !plan.outputs.includes(topic)), ...plan.repartitionTopics]
  const topics = [...new Set([...erased, ...plan.outputs])]
  const { erasures } = await searchTopics(client, {
    ...inputs,
    topics,
    erased,
    encodedKeys: state.encodedKeys,
    deadLetterTopics: state.deadLetterTopics,
  })
  for (const selection of erasures.flatMap(({ selections }) => selections)) {
    const hasSinks = plan.outputs.includes(selection.topic) && !state.withoutTombstones.includes(selection.topic)
    yield (await client.admin.erase(selection, hasSinks ? { tombstones: true } : {})).id
  }
}

function whileWaiting<T>(plan: StateErasurePlan, run: (onWait: (reason: string) => void) => Promise<T>): Promise<T> {
  const line = new StatusLine(PROGRESS)
  return run((reason) => line.show(() => `${plan.application}: waiting for ${reason}`)).finally(() => line.clear())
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
  if (flags.step !== undefined && new Set(flags.application).size !== 1)
    throw new UsageError('--step needs exactly one --application.', 'Run the command once for each application.')
  if ((topics.length === 0 && flags.step === undefined) || places.size === 0)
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
  return { erasures, unchecked: [], applications: [], unmatched: new Set() }
}

async function searchTopics(client: Client, request: ErasureRequest): Promise<ErasurePlan> {
  const line = new StatusLine(PROGRESS)
  const onProgress = (topic: string, records: number): void =>
    line.show(() => `Searching ${topic}: ${countText(records)} records read`)
  return planErasure(client, { ...request, onProgress }).finally(() => line.clear())
}

function warningsOf(plans: readonly ErasurePlan[], { places }: PlacedRequest, flags: EraseFlags): string[] {
  const isUnmatched = (item: Uint8Array): boolean => plans.every(({ unmatched }) => unmatched.has(item))
  const missing = [...places].filter(([item]) => isUnmatched(item)).map(([, place]) => place)
  const others = new Set(plans.flatMap(({ applications }) => applications)).difference(new Set(flags.application))
  const more = missing.length > LISTED_PLACES ? [`${countText(missing.length - LISTED_PLACES)} more`] : []
  const listed = listText([...missing.slice(0, LISTED_PLACES), ...more])
  const count = `${countText(missing.length)} of the ${countText(places.size)} keys and prefixes`
  return [
    ...(missing.length === 0
      ? []
      : [`No record has ${count}: ${listed}. Check their spelling. Binary keys need --hex.`]),
    ...Array.from(
      others,
      (name) =>
        `The streams application ${name} reads these topics. To erase the keys from its state, add --application ${name}.`,
    ),
    ...plans
      .flatMap(({ unchecked }) => unchecked)
      .map((topic) => `Topic ${topic} is not covered, because this user may not read it.`),
    ...plans
      .flatMap(({ erasures }) => erasures)
      .filter(({ undecodable }) => undecodable > 0)
      .map(
        ({ topic, undecodable }) =>
          `Topic ${topic} keeps ${pluralize(undecodable, 'record')} whose keys cannot be decoded. To erase those, use --hex.`,
      ),
  ]
}
