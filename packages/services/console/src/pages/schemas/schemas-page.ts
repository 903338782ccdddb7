import { pluralize, html, type Markup } from '@millrace/base'
import { searchField } from '../forms.ts'
import { grantText } from '../grants.ts'
import { renderFooter, nameFilter, parseRowLimit } from '../lists.ts'
import { fixText } from '../overview/finding-line.ts'
import { nameLink, type Page, type PageRequest, type PageView } from '../page.ts'
import { column, dataTable, rowHeader } from '../tables.ts'
import { type SubjectState, listSubjects } from './subjects.ts'

export const TYPE_NAMES = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' } as const

const WITHOUT_REGISTRY: PageView = {
  title: 'Schemas',
  main: html`<h1>This console has no schema registry.</h1>
    <p class="gap">
      Start it with a registry URL: <code>millrace console --registry http://registry:8081</code>. It then shows the
      subjects with their versions, and decodes records that were written with them.
    </p>`,
  data: { total: 0, found: 0, subjects: [] },
}

/** The subjects of the schema registry with their latest versions. */
export const schemasPage: Page = { path: '/schemas', menuItem: 'schemas', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const { query, cluster } = request
  if (!cluster.schemas) return WITHOUT_REGISTRY
  const all = await listSubjects(request)
  const found = all.filter(nameFilter(query['q'] ?? ''))
  const rows = found.slice(0, parseRowLimit(query))
  const isFiltered = request.visitor.name !== null
  return {
    title: 'Schemas',
    main: html`<h1>
        ${all.length === 0 ? 'No schema is registered.' : `Schemas of ${pluralize(all.length, 'subject')}`}
      </h1>
      ${
        all.length === 0
          ? html`<p class="none">
              Producers register their schemas automatically. To register one manually:
              <code>millrace schema register orders-value order.avsc</code>
            </p>`
          : html`${filterForm(query['q'] ?? '')} ${renderTable(rows)}
            ${renderFooter('schemas', query, { found: found.length, shown: rows.length })}`
      }
      ${isFiltered && html`<p class="foot">Only the subjects of topics that you may describe are listed. ${fixText(grantText(request, 'describe', 'TOPIC'))}</p>`}`,
    data: { total: all.length, found: found.length, subjects: rows },
  }
}

function filterForm(q: string): Markup {
  return html`<form class="bar gap" action="/schemas" data-live-form>
    ${searchField('Filter subjects by name', 'Name, such as orders', q)}
  </form>`
}

function renderTable(subjects: readonly SubjectState[]): Markup {
  if (subjects.length === 0) return html`<p class="none">No subject has this text in its name.</p>`
  return dataTable({ style: 'list long gap' }, subjects, [
    rowHeader('Subject', ({ name }) => nameLink('schemas', name)),
    column('Type', ({ type }) => TYPE_NAMES[type]),
    column('Latest version', ({ version }) => version, 'r'),
    column('ID', ({ id }) => id, 'r wide'),
    column('Topic', ({ topic }) => topic !== null && nameLink('topics', topic)),
  ])
}
