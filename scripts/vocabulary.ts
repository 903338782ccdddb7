// Words that identifiers of the source may not contain, because the field has a standard term. `layers.ts` applies the rule.
import { parseSync, Visitor } from 'rolldown/utils'

/** Each pattern matches whole words of an identifier, written in lower case with spaces between them. */
const RETIRED: readonly (readonly [pattern: string, instead: string])[] = [
  ['(?<!in )places?(?! order)', 'topicPartition, position, location or context'],
  ['surroundings', 'deps'],
  ['tells?|told', 'notify or report'],
  ['lacks', 'isMissing or isExhausted'],
  ['proven', 'verified'],
  ['awake', 'loaded'],
  ['at once', 'concurrent, immediate or writeThrough'],
  ['unfit|misfit', 'unwritable or mismatch'],
  ['obstacles?', 'blocker or reason'],
  ['referrals?', 'redirect'],
  ['founding|founders?', 'bootstrap or initial voters'],
  ['entrance', 'join mode or authenticator'],
  ['life|lives', 'incarnation'],
  ['lates', 'grace periods'],
  ['patient|patience', 'timeout or deadline'],
  ['doubt(?:s|ed|ful)?', 'suspect or unconfirmed'],
  ['mortal', 'killable'],
  ['course', 'scenario'],
  ['story', 'trace'],
  ['bent', 'mutant'],
  ['mend', 'repair'],
  ['folders?', 'directory or prefix'],
  ['line epoch|suspect epoch', 'lastNonIsrElectionEpoch or staleLeaderEpoch'],
  ['duty|chores?', 'job or task'],
]

/** Released APIs and formats have these names. Each is allowed in the files whose path contains one of the strings. */
const RELEASED: Readonly<Record<string, readonly string[]>> = {
  // Deprecated aliases.
  BatchPlace: ['sdk/client/'],
  OffsetPlace: ['sdk/client/'],
  breakFolder: ['node/testing/'],
  mendFolder: ['node/testing/'],
  MortalWorld: ['node/testing/src/index.ts'],
  mortalWorld: ['node/testing/src/index.ts'],
  Told: ['connect/connect/'],
  told: ['connect/src/harness/'],
  // The interface that the verifiers of connectors implement, an alias and a log field.
  doubt: ['/verifier.ts', 'src/verify/', 'sink/compared-values.ts', 'client/src/group/group-consumer.ts'],
  doubtOf: ['/verifier.ts', 'src/verify/'],
  place: ['/verifier.ts', 'src/verify/', 'sink/s3-sink.ts'],
  // Stored or sent by streams, log fields, and a flag.
  lates: ['sdk/streams/'],
  lives: ['streams/src/run/offset-metadata.ts'],
  folder: ['streams/src/run/members.ts', 'broker/src/directories/log-directories.ts'],
  folders: ['broker/src/tiering/deleted-topics.ts'],
  founding: ['controller/src/quorum/bootstrap.ts'],
  lineEpoch: ['bench/scale/topics.ts'],
  suspectEpoch: ['bench/scale/topics.ts'],
  patience: ['random-applications/main.ts'],
}

const RULES = RETIRED.map(([pattern, instead]) => ({ pattern: new RegExp(`\\b(?:${pattern})\\b`), instead }))
const replacements = new Map<string, string | undefined>()

function findReplacement(name: string): string | undefined {
  if (/^[A-Z]\w*(?:Parts|Services)$/.test(name)) return 'Deps'
  const words = name.replaceAll(/_|(?<=[a-z\d])(?=[A-Z])/g, ' ').toLowerCase()
  return RULES.find(({ pattern }) => pattern.test(words))?.instead
}

/** Returns a message for each identifier of a file that has a retired word. */
export function findRetiredNames(path: string, source: string): string[] {
  const candidates = new Set<string>()
  for (const name of new Set(source.match(/\w+/g))) {
    if (!replacements.has(name)) replacements.set(name, findReplacement(name))
    if (replacements.get(name) !== undefined && !RELEASED[name]?.some((part) => path.includes(part)))
      candidates.add(name)
  }
  // Parsing tells identifiers from comments and strings. It is slow, and few files need it.
  if (candidates.size === 0) return []
  const problems: string[] = []
  const check = ({ name }: { readonly name: string }): void => {
    if (candidates.delete(name)) problems.push(`${path}: rename ${name}; the usual term is ${replacements.get(name)}`)
  }
  new Visitor({ Identifier: check, PrivateIdentifier: check }).visit(parseSync(path, source).program)
  return problems
}
