// Finds the public functions, classes, constants, methods and options whose doc comment is missing or says too little.
import type { Item, Report } from './report.ts'
import type { PublicMember } from './surface.ts'
import { declaresValue, nameOf, unwrap } from './syntax.ts'

/** The entry points through which a program starts using a package. Each needs an `@example`. */
const ENTRY_POINTS = new Set([
  'createClient',
  'Client.producer',
  'Client.consumer',
  'Client.queue',
  'schemaRegistry',
  'streams',
  'testDriver',
  's3',
  'createTestCluster',
  'runSource',
  'runSink',
  'Kafka',
  'planCluster',
])

/** Types that mirror other libraries and need no docs here: OpenTelemetry's module and kafkajs's broker. */
const FOREIGN_TYPES = /\/open-telemetry\.ts |\/kafkajs\/\S+ (?:Broker|BrokerMetadata|ProduceRequest|FetchRequest)$/

/**
 * Returns a message for each missing or inadequate doc comment. Each message begins with the path of the source file.
 */
export function findUndocumented(report: Report): string[] {
  return [...report.items.values()].flatMap((item) => {
    const { name, module, statements } = item.declaration
    if (FOREIGN_TYPES.test(`${module.path} ${name}`)) return []
    const values = statements.filter(declaresValue).map((node) => ({ node, path: name }))
    // Use the first overload's comment, which editors also show for overloads without a comment.
    const comments = new Map(
      [...values, ...item.surface.members].toReversed().map(({ node, path }) => [path, module.docComment(node)]),
    )
    const isConstant = values.some(({ node }) => unwrap(node).type === 'VariableDeclaration')
    const required = [
      ...(report.exports.has(item.name) ? values : []),
      ...(isConstant ? [] : item.surface.members.filter((member) => needsComment(item, member))),
    ]
    return [...new Set(required.map(({ path }) => path))].flatMap((path) => {
      const problem = findProblem(path, comments)
      return problem === null ? [] : `${module.path}: ${path} ${problem}`
    })
  })
}

function needsComment({ name, directions }: Item, { node, path, isReversed }: PublicMember): boolean {
  if (node.computed || nameOf(node.key) === 'constructor') return false
  const isNested = path.split('.').length > 2
  if ('kind' in node) return !isNested
  const type = node.typeAnnotation?.typeAnnotation.type
  // Members of type `never` or `undefined` only discriminate a union, so they need no comment.
  if (type === 'TSNeverKeyword' || type === 'TSUndefinedKeyword') return false
  if (type === 'TSFunctionType' && !isNested) return true
  // A member counts as an option if it belongs to an options type, or is optional in any other input type.
  if (/(?:Options|Config|Connection)(?:_\d+)?$/.test(name) && !isNested) return true
  return node.optional === true && directions.has(isReversed ? 'output' : 'input')
}

function findProblem(path: string, comments: ReadonlyMap<string, string>): string | null {
  const comment = comments.get(path) ?? ''
  // An option that is declared inline in a method's signature needs no comment of its own if the method's doc comment
  // mentions the option.
  const [, method = '', option] = /^(.+\..+)\.(.+)$/.exec(path) ?? []
  if (comment === '') return comments.get(method)?.includes(`\`${option}\``) ? null : 'has no doc comment'
  if (/^(?:Default|By default|In (?:milli)?seconds)\b/.test(comment))
    return 'has a doc comment that does not begin with its purpose'
  return ENTRY_POINTS.has(path) && !comment.includes('@example') ? 'has no @example' : null
}
