import { html, type Markup, type MarkupPart } from '@millrace/base'
import { schemaText } from '@millrace/operations'
import { type RegisteredSchema, RegistryError, type SchemaRegistry, type SchemaWarning } from '@millrace/registry'
import { grantText } from '../grants.ts'
import { buildUrl, messagesPath, type Page, type PageRequest, type PageView, PageError } from '../page.ts'
import { type Line, lineDifferences } from './line-differences.ts'
import { TYPE_NAMES } from './schemas-page.ts'
import { requireRegistry, topicOfSubject } from './subjects.ts'
import { subjectFilter } from './user-schemas.ts'

const MAX_VERSIONS = 100
const ALIAS_FIX = 'It is an alias. Viewing it requires the describe permission on the topic of the subject behind it.'

/** Shows a version of a subject, and its differences from another version. */
export const subjectPage: Page = { path: '/schemas/:subject', menuItem: 'schemas', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const { params, query, snapshot } = request
  const subject = params['subject'] ?? ''
  const registry = requireRegistry(request)
  const sees = await subjectFilter(request)
  if (!sees(subject))
    throw hidden(
      subject,
      `Viewing a schema requires a permission on its topic. ${grantText(request, 'describe', 'TOPIC')}`,
    )
  const versions = await readVersions(registry, subject)
  const version = chosen(versions, query['version']) ?? (versions[0] as number)
  const other = query['compare'] === 'none' ? null : (chosen(versions, query['compare']) ?? before(versions, version))
  const [schema, compared, level] = await Promise.all([
    registry.admin.schema(subject, version),
    other === null ? null : registry.admin.schema(subject, other),
    readCompatibility(registry, subject),
  ])
  // The requested name may be an alias for another subject. Access to an alias grants no access to its target, so check
  // the resolved subject too.
  if (!sees(schema.subject) || (compared !== null && !sees(compared.subject))) throw hidden(subject, ALIAS_FIX)
  const warnings = compared === null ? [] : await warningsBetween(registry, [schema, compared])
  const topic = topicOfSubject(subject, snapshot)
  return {
    title: `${subject} · Schemas`,
    path: html`<a href="/schemas">Schemas</a> / ${subject}`,
    facts: [TYPE_NAMES[schema.type], `id ${schema.id}`, ...(level === null ? [] : [`compatibility ${level}`])].join(
      ' · ',
    ),
    main: html`<h1>${subject}, version ${version}</h1>
      ${
        topic !== null &&
        html`<p>Used by the records of topic <a href="${buildUrl(messagesPath(topic))}">${topic}</a></p>`
      }
      <div class="with thin gap">
        <div>
          ${warningsPart(warnings)} ${compared === null ? wholeText(schema) : differences(compared, schema)}
          ${renderReferences(schema)}
        </div>
        ${versionsPane(subject, versions, { version, other })}
      </div>`,
    data: { ...schema, versions, topic, compatibility: level, warnings },
  }
}

/** Returns a subject's version numbers, newest first. */
async function readVersions({ admin }: SchemaRegistry, subject: string): Promise<readonly number[]> {
  const versions = await admin.versions(subject).catch((error: unknown) => {
    if (error instanceof RegistryError && error.status === 404)
      throw new PageError(404, `There is no subject ${subject}.`, 'All subjects are in the list of schemas.')
    throw error instanceof RegistryError && error.status === 403 ? hidden(subject, error.message) : error
  })
  return versions.toSorted((a, b) => b - a)
}

function hidden(subject: string, fix: string): PageError {
  return new PageError(404, `There is no subject ${subject}, or you may not see it.`, fix)
}

function chosen(versions: readonly number[], given: string | undefined): number | null {
  if (given === undefined || given === '' || given === 'latest') return null
  const version = Number(given)
  if (versions.includes(version)) return version
  throw new PageError(
    404,
    `There is no version ${given}.`,
    `There are the versions ${versions.toReversed().join(', ')}.`,
  )
}

function before(versions: readonly number[], version: number): number | null {
  return versions.find((other) => other < version) ?? null
}

/** Returns a subject's compatibility level, or null if the registry does not report it. */
function readCompatibility({ admin }: SchemaRegistry, subject: string): Promise<string | null> {
  return admin.compatibility(subject).catch(() => null)
}

/**
 * Returns warnings about changes that are compatible but can still break applications. Only Millrace's registry reports
 * them.
 */
async function warningsBetween(
  { admin }: SchemaRegistry,
  [one, other]: readonly [RegisteredSchema, RegisteredSchema],
): Promise<readonly SchemaWarning[]> {
  const [{ version }, { subject, type, schema, references }] = one.version < other.version ? [one, other] : [other, one]
  // Ignore errors, because the page works without the warnings.
  const verdict = await admin.checkCompatibility(subject, { type, schema, references }, { version }).catch(() => null)
  return verdict?.warnings ?? []
}

function warningsPart(warnings: readonly SchemaWarning[]): MarkupPart {
  return warnings.map(
    ({ path, description }) => html`<p><span class="warn is">Warning</span> <code>${path}</code>: ${description}.</p>`,
  )
}

function wholeText(schema: RegisteredSchema): Markup {
  return html`<pre class="box" tabindex="0" aria-label="Schema">${schemaText(schema)}</pre>`
}

function differences(old: RegisteredSchema, current: RegisteredSchema): MarkupPart {
  const lines = lineDifferences(schemaText(old), schemaText(current))
  const changed = lines?.filter((line) => line.in !== 'both').length ?? 0
  const heading = html`<h2>Compared with version ${old.version}</h2>`
  if (lines === null)
    return html`${heading}
      <p>The versions differ too much to be compared.</p>
      ${wholeText(current)}`
  if (changed === 0)
    return html`${heading}
      <p>The text is the same.</p>
      ${wholeText(current)}`
  return html`${heading}
    <pre class="box" tabindex="0" aria-label="Differences">${lines.map(lineMarkup)}</pre>`
}

function lineMarkup({ text, in: owner }: Line): MarkupPart {
  if (owner === 'both') return ['  ', text, '\n']
  return owner === 'new' ? [html`<ins>+ ${text}</ins>`, '\n'] : [html`<del>- ${text}</del>`, '\n']
}

function renderReferences({ references }: RegisteredSchema): Markup | null {
  if (references.length === 0) return null
  const rows = references.map(
    ({ name, subject, version }) =>
      html`<li>
        <code>${name}</code>:
        <a href="${buildUrl(['schemas', subject], { version })}">${subject}, version ${version}</a>
      </li>`,
  )
  return html`<h2 class="gap">References</h2>
    <ul>
      ${rows}
    </ul>`
}

interface Shown {
  readonly version: number
  readonly other: number | null
}

function versionsPane(subject: string, versions: readonly number[], { version, other }: Shown): Markup {
  const rows = versions.slice(0, MAX_VERSIONS).map((listed) => {
    const compare = buildUrl(['schemas', subject], { version, compare: listed })
    return html`<tr class="${listed === version ? 'on' : ''}">
      <th scope="row">
        <a
          href="${buildUrl(['schemas', subject], { version: listed })}"
          ${listed === version && html`aria-current="true"`}
          >Version ${listed}</a
        >
      </th>
      <td class="r">
        ${listed === version ? 'shown' : listed === other ? 'compared' : html`<a href="${compare}">Compare</a>`}
      </td>
    </tr>`
  })
  return html`<aside class="pane" aria-label="Versions">
    <table class="list">
      <tbody>
        ${rows}
      </tbody>
    </table>
    ${versions.length > MAX_VERSIONS && html`<p class="foot">Older versions: ?version=NUMBER in the URL</p>`}
    ${
      other !== null &&
      html`<p class="foot">
        <a href="${buildUrl(['schemas', subject], { version, compare: 'none' })}">Show full schema</a>
      </p>`
    }
  </aside>`
}
