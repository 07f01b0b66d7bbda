/**
 * Makes instanceof accept instances of these classes from any copy of this package, of which a monorepo or a bundle can
 * load several. The names are shared between versions, so they must never change.
 */
export function brand(classes: Record<string, { prototype: object }>): void {
  for (const [name, branded] of Object.entries(classes)) {
    const mark = Symbol.for(`pawl-client.${name}`);
    Object.defineProperty(branded.prototype, mark, { value: true });
    Object.defineProperty(branded, Symbol.hasInstance, {
      value(value: unknown): boolean {
        // An application's subclass inherits this method, and must match only its own instances.
        if (this !== branded) return Function.prototype[Symbol.hasInstance].call(this, value);
        return Object.getPrototypeOf(value ?? {})?.[mark] === true;
      },
    });
  }
}
