import { withoutListener } from './listener-keys.ts'

/**
 * A setting of Kafka that restricts clients and is not supported. A node must not be less secure than its
 * settings say, so it does not start with such a value, and the value cannot be set while it runs.
 */
interface Restriction {
  restricts(value: string): boolean
  /** What the value must be instead, and why. */
  readonly problem: string
}

const isSet = (value: string): boolean => value.trim() !== ''
const POLICY = 'must be removed: policies are Java classes, which Millrace cannot run, so nothing would be checked'
const CALLBACK =
  'must be removed: it is a Java class, which Millrace cannot run, so it would not verify any credentials'

const RESTRICTIONS: Readonly<Record<string, Restriction>> = {
  'alter.config.policy.class.name': { restricts: isSet, problem: POLICY },
  'create.topic.policy.class.name': { restricts: isSet, problem: POLICY },
  'sasl.server.callback.handler.class': { restricts: isSet, problem: CALLBACK },
}

/**
 * What a broker setting must be instead, if its value restricts clients in a way that is not
 * supported; otherwise null. The text follows "KEY=VALUE: ".
 */
export function restrictionProblem(name: string, value: string): string | null {
  const restriction = restrictionOf(name)
  return restriction?.restricts(value) === true ? restriction.problem : null
}

function restrictionOf(name: string): Restriction | null {
  const plain = withoutListener(name)
  return Object.hasOwn(RESTRICTIONS, plain) ? (RESTRICTIONS[plain] as Restriction) : null
}
