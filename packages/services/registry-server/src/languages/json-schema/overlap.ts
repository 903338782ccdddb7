import { compare, type PartComparison } from './compare.ts'
import { haveNoCommonText, propertySchemas } from './objects.ts'
import { isCombination, type Limits, type ObjectPart, type Part, dereference } from './parts.ts'

/** The depth limit of the disjointness check. Schemas may be recursive, and usually differ near the root. */
const MAX_DEPTH = 12

/**
 * Whether the two schemas are known to have no value in common. An external reference cannot be compared, and counts as
 * disjoint.
 */
export function areDisjoint(comparison: PartComparison, some: Part, other: Part, depth = 0): boolean {
  comparison.countLookups(1)
  const [a, b] = [dereference(some), dereference(other)]
  if ([a.kind, b.kind].some((kind) => kind === 'nothing' || kind === 'elsewhere')) return true
  if (depth >= MAX_DEPTH) return false
  const inner = (part: Part, another: Part): boolean => areDisjoint(comparison, part, another, depth + 1)
  for (const [one, another] of [
    [a, b],
    [b, a],
  ] as const) {
    if (one.kind === 'not' && compare(comparison, one.part, another, '#').length === 0) return true
    if (!isCombination(one)) continue
    const isApart = (part: Part): boolean => inner(part, another)
    return one.kind === 'allOf' ? one.parts.some(isApart) : one.parts.every(isApart)
  }
  if (a.kind === 'objects' && b.kind === 'objects') return differInProperty(comparison, [a, b], inner)
  if (a.kind === 'arrays' && b.kind === 'arrays') {
    const isFilled = [a, b].some(({ limits }) => (limits['minItems'] ?? 0) > 0)
    return areApart(a.limits, b.limits) || (isFilled && inner(a.first[0] ?? a.others, b.first[0] ?? b.others))
  }
  return arePlainDisjoint(comparison, a, b)
}

/**
 * Whether `a` and `b` have disjoint schemas for some property. The property must be required in at least one of them.
 */
function differInProperty(
  comparison: PartComparison,
  [a, b]: readonly [ObjectPart, ObjectPart],
  inner: (a: Part, b: Part) => boolean,
): boolean {
  return [...a.required, ...b.required].some((name) => {
    const others = propertySchemas(comparison, b, name)
    return propertySchemas(comparison, a, name).some((part) => others.some((other) => inner(part, other)))
  })
}

function arePlainDisjoint(comparison: PartComparison, a: Part, b: Part): boolean {
  if (a.kind === 'enumeration') {
    comparison.countLookups(a.values.size)
    return [...a.values].every((value) =>
      b.kind === 'enumeration' ? !b.values.has(value) : hasType(b) && kindOf(value) !== b.kind,
    )
  }
  if (b.kind === 'enumeration') return arePlainDisjoint(comparison, b, a)
  if (a.kind === 'text' && b.kind === 'text' && haveNoCommonText(a.pattern ?? '', b.pattern ?? '')) return true
  if (a.kind === 'numbers' && b.kind === 'numbers' && a.hasIntegers !== b.hasIntegers) return true
  if (a.kind === b.kind) return 'limits' in a && 'limits' in b && areApart(a.limits, b.limits)
  return hasType(a) && hasType(b)
}

const KINDS: Readonly<Record<string, Part['kind']>> = {
  '"': 'text',
  '{': 'objects',
  '[': 'arrays',
  t: 'boolean',
  f: 'boolean',
  n: 'null',
}

function kindOf(json: string): Part['kind'] {
  return KINDS[json.charAt(0)] ?? 'numbers'
}

function hasType({ kind }: Part): boolean {
  return kind === 'numbers' || Object.values(KINDS).includes(kind)
}

/** Whether two ranges are disjoint: a lower limit of one is above an upper limit of the other. */
function areApart(a: Limits, b: Limits): boolean {
  const isAbove = (lower: Limits, upper: Limits): boolean =>
    Object.entries(lower).some(([min, from]) =>
      Object.entries(upper).some(([max, to]) => {
        if (!/min/i.test(min) || !/max/i.test(max)) return false
        return `${min}${max}`.includes('exclusive') ? from >= to : from > to
      }),
    )
  return isAbove(a, b) || isAbove(b, a)
}
