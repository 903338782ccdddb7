/**
 * Something that may take long, such as the comparison with many versions. It yields before each costly step, so that others run in between. What it found is
 * remembered: done again, it yields only where something is new.
 */
export type Work<T> = Generator<void, T>
