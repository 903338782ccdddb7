// Generates the API reference. Each published package gets a page with the signatures from its API report and their doc
// comments.
import type { Declaration, Import, Module } from '../api/modules.ts'
import type { Item, Report } from '../api/report.ts'
import type { Node } from '../api/syntax.ts'
import { anchorOf } from './anchors.ts'

export interface ApiPage {
  readonly title: string
  readonly path: string
  readonly content: string
}

/** The Markdown link to the section of each declaration. */
type Links = Map<Declaration | Import, string>

/**
 * Builds a reference page for each report. One pass resolves all links, because a report refers only to itself and to
 * earlier reports.
 */
export function apiPages(reports: ReadonlyMap<string, Report>): ApiPage[] {
  const links: Links = new Map()
  return Array.from(reports, ([name, report]) => {
    const title = name === 'millrace' ? name : `@millrace/${name}`
    const path = `/api/${name}.md`
    const items = [...report.items.values()]
    items.sort((a, b) => a.name.localeCompare(b.name, 'en'))
    // Names that differ only in case, such as `streams` and `Streams`, get numbered anchors.
    for (const [anchor, namesakes] of Map.groupBy(items, (item) => anchorOf(item.name)))
      for (const [index, item] of namesakes.entries())
        links.set(item.declaration, `[\`${item.name}\`](${path}#${anchor}${index === 0 ? '' : `-${index}`})`)
    const exported = [...report.exports]
    const functions = items.filter((item) => report.statements(item)[0]?.startsWith('declare function'))
    const blocks = [
      `# API of ${title}`,
      list(
        'Functions',
        functions.map(({ declaration }) => links.get(declaration)),
      ),
      list(
        'Exports of other packages',
        exported.map(([, { declaration }]) => (report.items.has(declaration) ? undefined : links.get(declaration))),
      ),
      ...items.flatMap((item) => section(report, item, links)),
    ]
    return { title, path, content: blocks.join('\n\n') }
  })
}

function section(report: Report, item: Item, links: Links): string[] {
  const { module, statements } = item.declaration
  const members = item.surface.members.filter(({ node }) => module.docComment(node) !== '')
  const properties = members.filter(({ node }) => !('kind' in node))
  const methods = members.filter(({ node }) => 'kind' in node)
  return [
    `## ${item.name}`,
    code(
      report
        .statements(item)
        .join('\n')
        .replaceAll(/^declare /gm, ''),
    ),
    ...new Set(statements.map((node) => prose(module, node))),
    report.exports.has(item.name) ? '' : 'The package does not export this name.',
    list(
      'See also',
      item.surface.references.map(({ target }) => links.get(target)),
    ),
    ...properties.map(
      ({ node, path }) => `- \`${path.replace(/^\w+\./, '')}\`: ${prose(module, node).replaceAll('\n', '\n  ')}`,
    ),
    // The suffix "property" or "method" keeps a member such as `Queue.job` from having the same anchor as the type
    // `QueueJob`.
    ...methods.flatMap(({ node, path }) => [
      `### ${path} ${'kind' in node && node.kind === 'get' ? 'property' : 'method'}`,
      code(report.print(item, node).replaceAll('\n  ', '\n')),
      prose(module, node),
    ]),
  ]
}

/** Returns the doc comment of a node as Markdown. */
function prose(module: Module, node: Node): string {
  return module
    .docComment(node)
    .replaceAll(/\{@link ([^}]+)\}/g, '`$1`')
    .replaceAll(/(?<=@example\n)(?!```).*?(?=\n@|$)/gs, code)
    .replaceAll(/^@(\w)(\w+)/gm, (_, first: string, rest: string) => `\n**${first.toUpperCase()}${rest}:**`)
}

function code(text: string): string {
  return `\`\`\`ts\n${text}\n\`\`\``
}

function list(label: string, entries: readonly (string | undefined)[]): string {
  const known = [...new Set(entries)].filter((entry) => entry !== undefined)
  return known.length === 0 ? '' : `${label}: ${known.join(', ')}`
}
