import { pluralize, html, type Markup, momentText } from '@millrace/base'
import type { Acl } from '@millrace/client'
import type { Finding } from '@millrace/diagnostics'
import { isKnown } from '../read-result.ts'
import { renderFooter, parseRowLimit } from '../lists.ts'
import { linkSubject } from '../overview/finding-line.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../page.ts'
import { column, type Column, dataTable, emptySection, rowHeader } from '../tables.ts'
import { type AccessState, readAccess } from './access-reading.ts'
import { aclRefusal, addPanel, removePanel } from './acl-panels.ts'
import { matchesResource, groupAcls, appliesTo, operationsText, resourceText, type AclGroup, userText } from './acls.ts'
import { usersPart } from './users-part.ts'

const NO_AUTHORIZER = 'This cluster has no authorizer'
const DEFAULT_DENY =
  'Anything that no ACL allows is denied, except to super users. With allow.everyone.if.no.acl.found, resources without ACLs are open to everyone.'

/** ACLs, SCRAM users and expiring certificates. */
export const accessPage: Page = {
  path: '/access',
  menuItem: 'access',
  show: async (request) => buildView(await readAccess(request.visitor), request, await aclRefusal(request)),
}

export function buildView(state: AccessState, request: PageRequest, refusal: string | null = null): PageView {
  const { snapshot, query, nowMs } = request
  const acls = isKnown(state.rules) ? state.rules : []
  const { user = '', on = '' } = query
  const isAdding = query['change'] === 'add'
  // While the form for a new ACL is open, `user` is a form field and does not filter the list.
  const found = acls.filter(
    (rule) => (user === '' || isAdding || appliesTo(rule, user)) && (on === '' || matchesResource(rule, on)),
  )
  const groups = groupAcls(found)
  const ends = snapshot.findings.filter(({ kind }) => kind === 'expires')
  return {
    title: 'ACLs',
    main: html`<h1>${renderHeading(state, groups, isAdding ? {} : query)}</h1>
      ${
        isKnown(state.rules)
          ? html`${isAdding ? html`<div class="gap">${addPanel(acls, refusal, request)}</div>` : filterForm(query)}
            ${query['change'] === 'remove' && html`<div class="gap">${removePanel(acls, request)}</div>`}
            ${aclsTable(groups, request)}`
          : html`<p class="foot">
              ${state.rules.why.startsWith(NO_AUTHORIZER) ? html`To enforce ACLs, set <code>authorizer.class.name</code> on its nodes.` : state.rules.why}
            </p>`
      }
      <div class="cols">
        <section>${usersPart(state, request)}</section>
        <section>${expiriesPart(ends, nowMs)}</section>
      </div>`,
    data: { ...state, rules: isKnown(state.rules) ? found : state.rules, expires: ends },
  }
}

function renderHeading(
  { rules, users }: AccessState,
  found: readonly AclGroup[],
  { user = '', on = '' }: PageRequest['query'],
): string {
  if (!isKnown(rules)) return rules.why.startsWith(NO_AUTHORIZER) ? rules.why : 'ACLs'
  if (user !== '') {
    const what = on === '' ? '' : ` on ${on}`
    if (found.length === 0) return `No ACL applies to ${user}${what}.`
    return `${pluralize(found.length, 'ACL')} ${found.length === 1 ? 'applies' : 'apply'} to ${user}${what}.`
  }
  const logins = isKnown(users) && users.length > 0 ? `${pluralize(users.length, 'SCRAM user')}, ` : ''
  return `${logins}${pluralize(rules.length, 'ACL')}.`
}

function filterForm({ user = '', on = '' }: PageRequest['query']): Markup {
  return html`<form class="bar gap" action="/access" data-live-form>
    <label for="user">Principal</label>
    <input id="user" name="user" type="search" value="${user}" placeholder="User" />
    <label for="on">Resource</label>
    <input id="on" name="on" type="search" value="${on}" placeholder="Topic, group or other name" />
    <noscript><button>Show</button></noscript>
    <a class="b end" href="/access?change=add">Create ACL…</a>
  </form>`
}

function aclsTable(groups: readonly AclGroup[], { query, visitor }: PageRequest): Markup {
  if (groups.length === 0) return html`<p class="none">No ACL matches. ${DEFAULT_DENY}</p>`
  const shown = groups.slice(0, parseRowLimit(query))
  const table = dataTable({ style: 'list gap' }, shown, [
    ...ACL_COLUMNS,
    column('Resource', resourceText),
    column('Host', hostText, 'wide'),
    column(null, (acl) => visitor.mayChange && removeLink(acl, query['user']), 'r'),
  ])
  return html`${table} ${renderFooter('access', query, { found: groups.length, shown: shown.length })}
    <p class="foot">${DEFAULT_DENY}</p>`
}

function removeLink(acl: AclGroup, user: string | undefined): Markup | null {
  if ([acl.resourceType, acl.patternType, acl.permission, ...acl.operations].includes('unknown')) return null
  const address = buildUrl(['access'], { user, change: 'remove', rule: JSON.stringify(acl) })
  return html`<a class="do" href="${address}">Remove…</a>`
}

/** The columns with which every table of ACLs begins. */
export const ACL_COLUMNS: readonly Column<AclGroup>[] = [
  rowHeader('Principal', ({ principal }) => {
    const user = userText(principal)
    return html`<a href="${buildUrl(['access'], { user })}">${user}</a>`
  }),
  column('Operations', ({ permission, operations }) => [
    permission === 'deny' && html`<span class="err is">deny</span> `,
    formatOperations(operations),
  ]),
]

export function hostText({ host }: AclGroup): string {
  return host === '*' ? 'any' : host
}

/** Formats operations for a list, dropping the preposition from phrases such as `describe configs of`. */
function formatOperations(operations: readonly Acl['operation'][]): string {
  return operationsText(operations).replaceAll(/ (?:of|with|for|on)(?=,| and |$)/g, '')
}

/** Renders upcoming expirations, such as those of certificates. */
export function expiriesPart(findings: readonly Finding[], nowMs: number): Markup {
  if (findings.length === 0)
    return emptySection('Expiring certificates', 'No known certificate expires within 30 days.')
  return dataTable({ caption: 'Expiring certificates' }, findings, [
    column(
      'Expires',
      ({ dueMs, sinceMs }) => momentText(dueMs ?? sinceMs ?? nowMs, nowMs),
      'nb',
      ({ severity }) => (severity === 'problem' ? 'err' : 'warn'),
    ),
    rowHeader('Certificate', ({ message, subject, fix }) => [
      linkSubject(message, subject),
      fix !== null && html` <span class="soft">${fix}</span>`,
    ]),
  ])
}
