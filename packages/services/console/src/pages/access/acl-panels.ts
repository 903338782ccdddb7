import { html, type Markup } from '@millrace/base'
import type { Acl } from '@millrace/client'
import { findUnmatchableAcls, toPrincipal } from '@millrace/operations'
import { changePanel } from '../change-panel.ts'
import { selectOptions } from '../forms.ts'
import { buildUrl, type PageRequest } from '../page.ts'
import {
  expandAcls,
  matchesResource,
  OPERATIONS_OF,
  resourceText,
  type AclGroup,
  aclCommand,
  aclText,
  userText,
} from './acls.ts'

type Query = PageRequest['query']
type Type = keyof typeof OPERATIONS_OF

const TYPES: Readonly<Record<Type, string>> = {
  topic: 'topic',
  group: 'group',
  'transactional-id': 'transactional id',
  cluster: 'the cluster',
}
const CLUSTER_NAME = 'kafka-cluster'

/** The form for a new ACL, with a preview once it is complete. */
export function addPanel(acls: readonly Acl[], refusal: string | null, { query, visitor }: PageRequest): Markup {
  const acl = parseAcl(query)
  return html`${renderForm(query)}
  ${
    acl !== null &&
    changePanel(
      {
        title: `${aclText(acl)}.`,
        effect: describeEffect(acl, acls),
        command: aclCommand('add', acl) ?? '',
        refusal,
        action: { address: '/access/add', text: 'Create ACL', fields: { rule: JSON.stringify(acl) } },
        cancel: '/access',
      },
      visitor,
    )
  }`
}

/** Returns why the ACL in the form would be refused, or null. */
export async function aclRefusal({ query, visitor }: PageRequest): Promise<string | null> {
  const acl = query['change'] === 'add' ? parseAcl(query) : null
  const [problem] = acl === null ? [] : (await findUnmatchableAcls(visitor.client.admin, expandAcls(acl))).values()
  return problem === undefined ? null : `Not possible: ${problem}`
}

/** Previews the effect of removing an ACL. */
export function removePanel(acls: readonly Acl[], request: PageRequest): Markup {
  const { query, visitor } = request
  const acl = decodeAcl(query['rule'])
  const exists = acl !== null && expandAcls(acl).every((entry) => acls.some((other) => isSame(entry, other)))
  if (!exists) return html`<p class="note">This ACL no longer exists.</p>`
  const isOwn = visitor.name !== null && acl.principal === `User:${visitor.name}` && acl.permission === 'allow'
  const who = userText(acl.principal)
  const effect =
    acl.permission === 'deny'
      ? `Afterwards ${who} has access if another ACL allows it.`
      : `Afterwards ${who} is denied access, unless another ACL allows it.`
  return changePanel(
    {
      title: `Remove ACL: ${aclText(acl)}.`,
      effect: isOwn ? `${effect} This ACL applies to you: you may lose the permission to restore it.` : effect,
      command: aclCommand('remove', acl) ?? 'kafka-acls.sh --remove',
      action: { address: '/access/remove', text: 'Remove ACL', fields: { rule: JSON.stringify(acl) } },
      cancel: buildUrl(['access'], { user: query['user'] }),
    },
    visitor,
  )
}

/** The side effects of adding an ACL. */
function describeEffect(acl: AclGroup, acls: readonly Acl[]): string {
  const same = acls.filter(
    (entry) => entry.resourceType === acl.resourceType && matchesResource(entry, acl.resourceName),
  )
  if (acl.permission === 'deny') return 'A deny ACL takes precedence over all allow ACLs.'
  if (expandAcls(acl).every((entry) => acls.some((other) => isSame(entry, other)))) return 'This ACL already exists.'
  if (same.length > 0) return 'It takes effect immediately, also for connected clients.'
  return `This is the first ACL for ${resourceText(acl)}. If resources without ACLs are open to everyone (allow.everyone.if.no.acl.found), all other users lose access.`
}

function renderForm(query: Query): Markup {
  const type = parseType(query)
  const { user = '', name = '', host = '' } = query

  return html`<form class="ask here" action="/access" data-live-form aria-labelledby="add-title">
    <h2 id="add-title">Create ACL</h2>
    <input type="hidden" name="change" value="add" />
    <p class="bar">
      <label class="sr" for="rule-user">User</label>
      <input id="rule-user" name="user" value="${user}" placeholder="User; * for all" autocomplete="off" />
      <label class="sr" for="rule-may">Permission</label>
      <select id="rule-may" name="may">
        ${selectOptions(Object.entries({ '': 'Allow', deny: 'Deny' }), query['may'] === 'deny' ? 'deny' : '')}
      </select>
    </p>
    <fieldset class="bar">
      <legend class="sr">Operations</legend>
      ${OPERATIONS_OF[type].map(
        (operation) =>
          html`<label
            ><input
              type="checkbox"
              name="op-${operation}"
              value="1"
              ${query[`op-${operation}`] === '1' && html`checked`}
            />${operation}</label
          >`,
      )}
    </fieldset>
    <p class="bar">
      <label class="sr" for="rule-type">Resource</label>
      <select id="rule-type" name="type">
        ${selectOptions(Object.entries(TYPES), type)}
      </select>
      ${
        type !== 'cluster' &&
        html`<label class="sr" for="rule-name">Name</label>
          <input id="rule-name" name="name" value="${name}" placeholder="Name; * for all" autocomplete="off" />
          <label
            ><input type="checkbox" name="prefixed" value="1" ${query['prefixed'] === '1' && html`checked`} />Match as a
            prefix</label
          >`
      }
      <label class="sr" for="rule-host">Host</label>
      <input id="rule-host" name="host" value="${host}" placeholder="Any host" autocomplete="off" />
    </p>
    <p class="bar"><button>Preview</button><a class="b" href="/access" data-close>Close</a></p>
  </form>`
}

function parseType({ type }: Query): Type {
  return type !== undefined && Object.hasOwn(TYPES, type) ? (type as Type) : 'topic'
}

/** Parses the ACL in the form. Returns null if the user, operation or resource name is still missing. */
function parseAcl(query: Query): AclGroup | null {
  const type = parseType(query)
  const { user = '', name = '', host = '' } = query
  const operations = OPERATIONS_OF[type].filter((operation) => query[`op-${operation}`] === '1')
  const resourceName = type === 'cluster' ? CLUSTER_NAME : name.trim()
  if (user.trim() === '' || resourceName === '' || operations.length === 0) return null
  return {
    principal: toPrincipal(user.trim()),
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

/**
 * Decodes an ACL from a form field or URL parameter, or returns null if the text is malformed. Validating the field
 * values is left to the admin client.
 */
export function decodeAcl(text: string | undefined): AclGroup | null {
  try {
    const acl = JSON.parse(text ?? '') as AclGroup
    const { resourceType, resourceName, patternType, principal, host, permission, operations } = acl
    const texts = [resourceType, resourceName, patternType, principal, host, permission, ...operations]
    if (operations.length === 0 || !texts.every((field) => typeof field === 'string')) return null
    return { resourceType, resourceName, patternType, principal, host, permission, operations }
  } catch {
    return null
  }
}
