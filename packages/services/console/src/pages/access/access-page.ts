import { countOf, html, type Markup, momentText } from '@millrace/base'
import type { Acl } from '@millrace/client'
import type { Finding } from '@millrace/diagnostics'
import { isKnown } from '../known.ts'
import { footOf, rowsIn } from '../lists.ts'
import { linked } from '../overview/finding-line.ts'
import { addressOf, type Page, type PageRequest, type PageView } from '../page.ts'
import { type AccessState, readAccess } from './access-reading.ts'
import { addPanel, removePanel } from './rule-panels.ts'
import { concerns, grouped, isFor, operationsText, resourceText, type RuleGroup, userText } from './rules.ts'
import { usersPart } from './users-part.ts'

const NO_RULES = 'This cluster has no rules'
const WITHOUT_RULE =
  'What no rule allows is refused, except to super users. With allow.everyone.if.no.acl.found everybody may use what no rule names.'

/** Who may do what, who can log in, and what ends soon. */
export const accessPage: Page = {
  path: '/access',
  place: 'access',
  show: async (request) => viewOf(await readAccess(request.visitor), request),
}

/** The page for what was read. */
export function viewOf(state: AccessState, request: PageRequest): PageView {
  const { snapshot, query, nowMs } = request
  const rules = isKnown(state.rules) ? state.rules : []
  const { user = '', on = '' } = query
  const isAdding = query['change'] === 'add'
  // While a rule is typed, its user is no filter.
  const found = rules.filter(
    (rule) => (user === '' || isAdding || isFor(rule, user)) && (on === '' || concerns(rule, on)),
  )
  const groups = grouped(found)
  const ends = snapshot.findings.filter(({ kind }) => kind === 'expires')
  return {
    title: 'Access',
    main: html`<h1>${headingOf(state, groups, isAdding ? {} : query)}</h1>
      ${
        isKnown(state.rules)
          ? html`${isAdding ? html`<div class="gap">${addPanel(rules, request)}</div>` : filterForm(query)}
            ${query['change'] === 'remove' && html`<div class="gap">${removePanel(rules, request)}</div>`}
            ${rulesTable(groups, request)}`
          : html`<p class="foot">
              ${state.rules.why.startsWith(NO_RULES) ? html`Its nodes check rules when they have the setting <code>authorizer.class.name</code>.` : state.rules.why}
            </p>`
      }
      <div class="cols">
        <section>${usersPart(state, request)}</section>
        <section>${endsPart(ends, nowMs)}</section>
      </div>`,
    data: { ...state, rules: isKnown(state.rules) ? found : state.rules, expires: ends },
  }
}

function headingOf(
  { rules, users }: AccessState,
  found: readonly RuleGroup[],
  { user = '', on = '' }: PageRequest['query'],
): string {
  if (!isKnown(rules)) return rules.why.startsWith(NO_RULES) ? rules.why : 'Access'
  if (user !== '') {
    const what = on === '' ? '' : ` with ${on}`
    if (found.length === 0) return `No rule allows ${user} anything${what}.`
    return `${countOf(found.length, 'rule')} ${found.length === 1 ? 'says' : 'say'} what ${user} may do${what}.`
  }
  const logins = isKnown(users) && users.length > 0 ? `${countOf(users.length, 'user')} with a password, ` : ''
  return `${logins}${countOf(rules.length, 'rule')}.`
}

function filterForm({ user = '', on = '' }: PageRequest['query']): Markup {
  return html`<form class="bar gap" action="/access" data-live-form>
    <label for="user">What may</label>
    <input id="user" name="user" type="search" value="${user}" placeholder="User" />
    <label for="on">do with</label>
    <input id="on" name="on" type="search" value="${on}" placeholder="Topic, group or other name" />
    <noscript><button>Show</button></noscript>
    <a class="b end" href="/access?change=add">New rule…</a>
  </form>`
}

function rulesTable(groups: readonly RuleGroup[], { query, visitor }: PageRequest): Markup {
  if (groups.length === 0) return html`<p class="none">No rule fits. ${WITHOUT_RULE}</p>`
  const shown = groups.slice(0, rowsIn(query))
  return html`<table class="list gap">
      <thead>
        <tr>
          <th>User</th>
          <th>May</th>
          <th>On</th>
          <th class="wide">From</th>
          <td></td>
        </tr>
      </thead>
      <tbody>
        ${shown.map((rule) => rowOf(rule, query['user'], visitor.mayChange))}
      </tbody>
    </table>
    ${footOf('access', query, { found: groups.length, shown: shown.length })}
    <p class="foot">${WITHOUT_RULE}</p>`
}

function rowOf(rule: RuleGroup, user: string | undefined, mayChange: boolean): Markup {
  const { principal, permission, operations, host } = rule
  const isUnknown = (value: string): boolean => value === 'unknown'
  const isRemovable = mayChange && ![rule.resourceType, rule.patternType, permission, ...operations].some(isUnknown)
  const remove = addressOf(['access'], { user, change: 'remove', rule: JSON.stringify(rule) })
  const may = wordsOf(operations)
  return html`<tr>
    <th scope="row"><a href="${addressOf(['access'], { user: userText(principal) })}">${userText(principal)}</a></th>
    <td>${permission === 'deny' ? html`<span class="err is">not</span> ${may}` : may}</td>
    <td>${resourceText(rule)}</td>
    <td class="wide">${host === '*' ? 'anywhere' : host}</td>
    <td class="r">${isRemovable && html`<a class="do" href="${remove}">Remove…</a>`}</td>
  </tr>`
}

/** The last word of a phrase such as `see settings of` belongs to the sentence, not to a table. */
export function wordsOf(operations: readonly Acl['operation'][]): string {
  return operationsText(operations).replaceAll(/ (?:of|with|for|in)(?=,| and |$)/g, '')
}

/** What ends soon, such as certificates. */
export function endsPart(findings: readonly Finding[], nowMs: number): Markup {
  if (findings.length === 0)
    return html`<h2>What expires</h2>
      <p class="foot">No certificate ends within 30 days, as far as the console knows.</p>`
  return html`<table>
    <caption>
      What expires
    </caption>
    <thead>
      <tr>
        <th>On</th>
        <th>What</th>
      </tr>
    </thead>
    <tbody>
      ${findings.map((finding) => {
        const { dueMs, sinceMs, severity, message, fix, subject } = finding
        return html`<tr>
          <td class="nb ${severity === 'problem' ? 'err' : 'warn'}">${momentText(dueMs ?? sinceMs ?? nowMs, nowMs)}</td>
          <th scope="row">${linked(message, subject)} ${fix !== null && html`<span class="soft">${fix}</span>`}</th>
        </tr>`
      })}
    </tbody>
  </table>`
}
