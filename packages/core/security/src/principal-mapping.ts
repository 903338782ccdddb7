/** Maps the subject of a client certificate to a principal name. */
export interface PrincipalMapping {
  /** Returns the principal name, or null if no rule matches, in which case the client is rejected. */
  principalName(subject: string): string | null
}

type Rule = (subject: string) => string | null

const ESCAPED_TEXT = String.raw`((?:\\.|[^\\/])*)`
const RULE = new RegExp(String.raw`\s*(?:(DEFAULT)|RULE:${ESCAPED_TEXT}/${ESCAPED_TEXT}/([LU]?))?\s*(?:,|$)`, 'sy')

/**
 * Parses Kafka's `ssl.principal.mapping.rules` (KIP-371), or returns an error message.
 *
 * Rules are separated by commas, and the first one that matches the whole subject applies. `DEFAULT` keeps the subject.
 * `RULE:pattern/replacement/` rewrites it, and an optional `L` or `U` converts the result to lower or upper case.
 */
export function parsePrincipalMapping(text: string): PrincipalMapping | string {
  const rules: Rule[] = []
  const source = text.trim()
  for (let at = 0; at < source.length; at = RULE.lastIndex) {
    RULE.lastIndex = at
    const match = RULE.exec(source)
    if (match === null) return `"${source.slice(at)}" is neither DEFAULT nor RULE:pattern/replacement/`
    const [, isDefault, pattern, replacement = '', letters = ''] = match
    if (isDefault !== undefined) rules.push((subject) => subject)
    else if (pattern !== undefined) {
      const rule = parseRule(pattern, replacement, letters)
      if (typeof rule === 'string') return rule
      rules.push(rule)
    }
  }
  return { principalName: (subject) => applyRules(rules, subject) }
}

function applyRules(rules: readonly Rule[], subject: string): string | null {
  for (const rule of rules) {
    const name = rule(subject)
    if (name !== null) return name
  }
  return null
}

function parseRule(pattern: string, replacement: string, letters: string): Rule | string {
  let whole: RegExp
  try {
    whole = new RegExp(`^(?:${pattern})$`, 's')
  } catch (error) {
    return `${pattern} is not a valid pattern: ${(error as Error).message}`
  }
  const each = new RegExp(pattern, 'g')
  return (subject) => {
    if (!whole.test(subject)) return null
    const name = subject.replaceAll(each, (...found: unknown[]) => expandReplacement(replacement, found))
    return letters === 'L' ? name.toLowerCase() : letters === 'U' ? name.toUpperCase() : name
  }
}

/**
 * Expands `$1`, `$2` and so on. As in Java, a backslash escapes the next character. A reference to a missing group is
 * kept as literal text.
 */
function expandReplacement(replacement: string, found: readonly unknown[]): string {
  const groups = found.slice(
    0,
    found.findIndex((value, at) => at > 0 && typeof value === 'number'),
  )
  return replacement.replaceAll(/\\(.)|\$(\d)/gs, (all, literal: string | undefined, group: string | undefined) => {
    if (literal !== undefined) return literal
    const at = Number(group)
    return at < groups.length ? ((groups[at] as string | undefined) ?? '') : all
  })
}
