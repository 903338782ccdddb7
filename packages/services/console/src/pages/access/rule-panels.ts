import { html, type Markup } from '@millrace/base'
import type { Acl } from '@millrace/client'
import { changePanel } from '../change-panel.ts'
import { addressOf, type PageRequest } from '../page.ts'
import {
  aclsOf,
  concerns,
  OPERATIONS_OF,
  principalOf,
  resourceText,
  type RuleGroup,
  ruleCommand,
  ruleText,
  userText,
} from './rules.ts'

type Query = PageRequest['query']
type Type = keyof typeof OPERATIONS_OF

const TYPES: Readonly<Record<Type, string>> = {
  topic: 'topic',
  group: 'group',
  'transactional-id': 'transactional id',
  cluster: 'the cluster',
}
const CLUSTER_NAME = 'kafka-cluster'

/** Asks for a new rule, and shows what it means as soon as it is whole. */
export function addPanel(rules: readonly Acl[], { query, visitor }: PageRequest): Markup {
  const rule = ruleIn(query)
  return html`${formOf(query)}
  ${
    rule !== null &&
    changePanel(
      {
        title: `${ruleText(rule)}.`,
        effect: effectOf(rule, rules),
        command: ruleCommand('add', rule) ?? '',
        action: { address: '/access/add', text: 'Add the rule', fields: { rule: JSON.stringify(rule) } },
        cancel: '/access',
      },
      visitor,
    )
  }`
}

/** Shows what somebody loses before a rule is removed. */
export function removePanel(rules: readonly Acl[], request: PageRequest): Markup {
  const { query, visitor } = request
  const rule = decodeRule(query['rule'])
  const exists = rule !== null && aclsOf(rule).every((one) => rules.some((other) => isSame(one, other)))
  if (!exists) return html`<p class="note">This rule does not exist any more.</p>`
  const isOwn = visitor.name !== null && rule.principal === `User:${visitor.name}` && rule.permission === 'allow'
  const who = userText(rule.principal)
  const effect =
    rule.permission === 'deny'
      ? `Afterwards ${who} may do it where another rule allows it.`
      : `Afterwards ${who} is refused, unless another rule allows it.`
  return changePanel(
    {
      title: `Remove the rule: ${ruleText(rule)}.`,
      effect: isOwn ? `${effect} This rule is about you: you may lose the right to bring it back.` : effect,
      command: ruleCommand('remove', rule) ?? 'kafka-acls.sh --remove',
      action: { address: '/access/remove', text: 'Remove the rule', fields: { rule: JSON.stringify(rule) } },
      cancel: addressOf(['access'], { user: query['user'] }),
    },
    visitor,
  )
}

/** What else changes with a rule. */
function effectOf(rule: RuleGroup, rules: readonly Acl[]): string {
  const same = rules.filter((one) => one.resourceType === rule.resourceType && concerns(one, rule.resourceName))
  if (rule.permission === 'deny') return 'What is denied stays so, whatever other rules allow.'
  if (aclsOf(rule).every((one) => rules.some((other) => isSame(one, other)))) return 'This rule exists already.'
  if (same.length > 0) return 'It counts at once, also for clients that are connected.'
  return `This is the first rule for ${resourceText(rule)}. If the cluster lets everybody use what has no rule (allow.everyone.if.no.acl.found), all others are refused from now on.`
}

function formOf(query: Query): Markup {
  const type = typeIn(query)
  const { user = '', name = '', host = '' } = query
  const option = (value: string, text: string, isChosen: boolean): Markup =>
    html`<option value="${value}" ${isChosen && html`selected`}>${text}</option>`
  return html`<form class="ask here" action="/access" data-live-form aria-labelledby="add-title">
    <h2 id="add-title">New rule</h2>
    <input type="hidden" name="change" value="add" />
    <p class="bar">
      <label class="sr" for="rule-user">User</label>
      <input id="rule-user" name="user" value="${user}" placeholder="User; * for everybody" autocomplete="off" />
      <label class="sr" for="rule-may">Permission</label>
      <select id="rule-may" name="may">
        ${option('', 'may', query['may'] !== 'deny')} ${option('deny', 'may not', query['may'] === 'deny')}
      </select>
    </p>
    <fieldset class="bar">
      <legend class="sr">Operations</legend>
      ${OPERATIONS_OF[type].map(
        (one) =>
          html`<label
            ><input
              type="checkbox"
              name="op-${one}"
              value="1"
              ${query[`op-${one}`] === '1' && html`checked`}
            />${one}</label
          >`,
      )}
    </fieldset>
    <p class="bar">
      <label class="sr" for="rule-type">Resource</label>
      <select id="rule-type" name="type">
        ${Object.entries(TYPES).map(([value, text]) => option(value, text, value === type))}
      </select>
      ${
        type !== 'cluster' &&
        html`<label class="sr" for="rule-name">Name</label>
          <input id="rule-name" name="name" value="${name}" placeholder="Name; * for all" autocomplete="off" />
          <label
            ><input type="checkbox" name="prefixed" value="1" ${query['prefixed'] === '1' && html`checked`} />all names
            that begin so</label
          >`
      }
      <label class="sr" for="rule-host">Address</label>
      <input id="rule-host" name="host" value="${host}" placeholder="From any address" autocomplete="off" />
    </p>
    <p class="bar"><button>Show what it means</button><a class="b" href="/access" data-close>Close</a></p>
  </form>`
}

function typeIn({ type }: Query): Type {
  return type !== undefined && Object.hasOwn(TYPES, type) ? (type as Type) : 'topic'
}

/** Null until a user, an operation and a name are given. */
function ruleIn(query: Query): RuleGroup | null {
  const type = typeIn(query)
  const { user = '', name = '', host = '' } = query
  const operations = OPERATIONS_OF[type].filter((one) => query[`op-${one}`] === '1')
  const resourceName = type === 'cluster' ? CLUSTER_NAME : name.trim()
  if (user.trim() === '' || resourceName === '' || operations.length === 0) return null
  return {
    principal: principalOf(user.trim()),
    permission: query['may'] === 'deny' ? 'deny' : 'allow',
    operations,
    resourceType: type,
    resourceName,
    patternType: type !== 'cluster' && resourceName !== '*' && query['prefixed'] === '1' ? 'prefixed' : 'literal',
    host: host.trim() === '' ? '*' : host.trim(),
  }
}

export function isSame(one: Acl, other: Acl): boolean {
  return (Object.keys(one) as (keyof Acl)[]).every((key) => one[key] === other[key])
}

/** The rule of a form or an address; null if it is none. The client checks its values. */
export function decodeRule(text: string | undefined): RuleGroup | null {
  try {
    const rule = JSON.parse(text ?? '') as RuleGroup
    const { resourceType, resourceName, patternType, principal, host, permission, operations } = rule
    const texts = [resourceType, resourceName, patternType, principal, host, permission, ...operations]
    if (operations.length === 0 || !texts.every((one) => typeof one === 'string')) return null
    return { resourceType, resourceName, patternType, principal, host, permission, operations }
  } catch {
    return null
  }
}
