import type { Fixture } from './scene.ts'

export type Choice = string | number | boolean | null
type Choices = Readonly<Record<string, readonly Choice[]>>
export type Chosen = Readonly<Record<string, Choice>>

/** One kind of request. */
export interface Action {
  /** The values from which each request parameter is drawn. A value listed twice is twice as likely. */
  readonly choices: Choices
  /** Whether the response may be delayed until other clients send their requests. */
  readonly waits: boolean
  /** Sends the request and returns what to compare. */
  play(fixture: Fixture, chosen: Chosen): Promise<unknown>
}

/** Defines an action. This helper exists so that TypeScript infers the type of `chosen` from `choices`. */
export function action<const C extends Choices>(
  choices: C,
  play: (fixture: Fixture, chosen: { readonly [K in keyof C]: C[K][number] }) => Promise<unknown>,
): Action {
  return { choices, waits: false, play }
}

export function waitingAction<const C extends Choices>(
  choices: C,
  play: (fixture: Fixture, chosen: { readonly [K in keyof C]: C[K][number] }) => Promise<unknown>,
): Action {
  return { choices, waits: true, play }
}
