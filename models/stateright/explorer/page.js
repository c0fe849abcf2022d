// Adapts the page of Stateright 0.31. This text is served in front of its `app.js`, whose functions are hoisted: so
// they can be replaced here, before the page first calls them. `states.rs` defines `dynamo`.
{
    const stock = { App, Status, Step, fetch: fetch.bind(window) };
    const one = (selector) => document.querySelector(selector);
    const [diagram, path] = [one('.hscroll'), one('.path-list')];

    // The successors come without diagrams.
    window.fetch = (url, ...rest) => stock.fetch(url.replace(/^\/\.states/, '/.successors'), ...rest);

    // The server words each verdict. Stateright's page knows no "inconclusive", and guesses the truth in a state.
    getProperty = getPropertyForState = ([expectation, name, discoveryPath, more]) =>
        ({ expectation, name, discoveryPath, ...more, summary: `${more.summary}: ` });

    Status = function (status) {
        stock.Status.call(this, status);
        this.scenario = status.scenario ?? '';
        this.bounds = status.bounds ?? '';
        this.caveats = (status.caveats ?? []).join(' ');
        this.progress = status.limit ? `Stopped, ${status.limit} came first` : this.progress;
    };

    Step = function (step) {
        stock.Step.call(this, step);
        this.action = step.prevStep ? this.action : 'all starts';
        this.icons = [...new Set(this.properties.map((property) => property.icon))].join('');
        this.findings = this.properties.filter((property) => property.finding);
    };

    App = function () {
        // Stateright's page fails on a link with an impossible step, so it first gets an empty one.
        const link = location.hash || dynamo.opening;
        history.replaceState(history.state, '', '#/steps');
        stock.App.call(this);
        history.replaceState(history.state, '', link);
        this.showPerStateProperties(true);
        window.onhashchange = () => follow(this);
        Step.PRE_INIT.fetchNextSteps().then(() => setTimeout(window.onhashchange));
    };

    // Goes as far as the link fits.
    async function follow(app) {
        const link = location.hash;
        const [steps, query] = link.split('?');
        const isOld = history.state && history.state !== dynamo.scenario;
        let note = isOld ? 'This link is of another scenario, so its steps may mean something else now.' : '';
        let last = Step.PRE_INIT;
        for (const index of steps.split('/').slice(2).filter(Boolean)) {
            const next = await last.fetchNextSteps();
            if (!next?.[+index]) {
                note = next ? 'This link does not fit the scenario. These are the steps that are still possible.' : 'The server has stopped.';
                break;
            }
            last = next[+index];
        }
        await last.fetchNextSteps();
        if (last.path) last.drawing ??= await fetch(`/.diagram${last.path}`).then((it) => it.json()).catch(() => null);
        if (link !== location.hash) return;
        history.replaceState(dynamo.scenario, '');
        const all = last.pathSteps();
        const offset = Math.max(0, parseInt(new URLSearchParams(query).get('offset')) || 0);
        const selected = Math.max(0, all.length - 1 - offset);
        app.farthestStep(last);
        app.selectedStep(all[selected]);
        one('#note').textContent = note;
        one('#cause').textContent = last.drawing?.cause ?? '';
        diagram.innerHTML = last.drawing?.svg ?? '';
        if (!last.drawing) return;
        // The first two entries of the list are not actions.
        const number = Math.max(0, last.drawing.setup + selected - 1);
        fold(last.drawing, number);
        reveal(last.drawing.tops, number);
    }

    // Gives the list the numbers and the folds of the diagram. The fold with the step `number` is open.
    function fold({ setup, folds }, number) {
        for (const [place, item] of [...path.children].entries()) {
            item.value = setup + place - 1;
            const [first, last] = folds.find(([first, last]) => place > 1 && first <= item.value && item.value <= last) ?? [];
            const isFolded = number < first || number > last;
            item.hidden = isFolded && item.value > first;
            item.firstElementChild.dataset.fold = isFolded ? ` … gossip up to step ${last}` : '';
        }
        one('.is-selected-state')?.scrollIntoView({ block: 'nearest' });
    }

    // Dims the steps after `number`, and scrolls to it.
    function reveal(tops, number) {
        const svg = diagram.querySelector('svg');
        if (number < tops.length - 1) {
            const end = tops.find((top) => top > (tops[number - 1] ?? 0));
            svg.insertAdjacentHTML('beforeend', `<rect class="later" y="${end}" width="100%" height="100%" fill="#fff" opacity=".6"/>`);
            diagram.scrollTo(0, end * svg.getScreenCTM().d - 0.7 * diagram.clientHeight);
        } else {
            diagram.scrollTo(0, diagram.scrollHeight);
        }
        diagram.onscroll();
    }

    // The names of clients and nodes stay in sight above a long run.
    diagram.onscroll = () => {
        const svg = diagram.querySelector('svg');
        if (!svg) return;
        const hidden = diagram.scrollTop / svg.getScreenCTM().d - svg.querySelector('.box').y.baseVal.value;
        for (const head of svg.querySelectorAll('.client:not(.fold), .box, .name[text-anchor=middle]')) {
            head.style.transform = `translateY(${Math.max(0, hidden)}px)`;
            svg.append(head);
        }
    };
    delete diagram.dataset.bind;
    diagram.textContent = 'Loading the run.';

    // The check has ended, and a state has one text.
    one('[onclick="runToCompletion()"]').remove();
    one('[data-bind="checked: isCompleteState"]').parentElement.remove();

    const status = one('[data-bind="with: status"]');
    status.id = 'status';
    status.insertAdjacentHTML('afterbegin', '<li><label>Scenario:</label> <span data-bind="text: scenario"></span></li>');
    status.insertAdjacentHTML('beforeend', '<li><label>Bounds:</label> <span data-bind="text: bounds"></span></li>');
    one('[data-bind*="Recent path"]').dataset.bind = 'text: progress';

    const verdicts = one('[data-bind*="status().properties"]');
    verdicts.id = 'verdicts';
    verdicts.firstElementChild.dataset.bind = 'attr: {title: p.meaning}';
    verdicts.previousElementSibling.remove();
    verdicts.insertAdjacentHTML('afterend', '<p id="caveats" data-bind="text: status().caveats"></p>');

    diagram.insertAdjacentHTML('beforebegin', `<p id="note" role="alert"></p><div id="findings" data-bind="foreach: selectedStep().findings">
        <p class="color-dark padding-small rounded" data-bind="text: icon + ' ' + finding"></p></div><p id="cause"></p>`);
    one('#cause').onclick = () => one('.decides')?.scrollIntoView({ block: 'center' });

    // The page fills the window, and each list scrolls by itself.
    document.head.insertAdjacentHTML('beforeend', `<style>
        body { height: 100vh; display: flex; flex-direction: column }
        .main-flex { flex: 1; min-height: 0; flex-wrap: nowrap }
        .main-flex > * { display: flex; flex-direction: column; overflow: auto }
        .main-flex-left { flex: 0 1 470px }
        .main-flex-left > :is(ul, ol) { overflow: auto; flex: 0 0 auto; max-height: 30vh; margin: 0 }
        .main-flex-left > .path-list { flex: 1 1 0; min-height: 5em; max-height: none }
        .main-flex-left > ul:last-child { max-height: 18vh }
        .main-flex-right { min-width: 0; margin: 0 10px }
        .main-flex-right > :last-child { flex: none; max-height: 13vh; overflow: auto }
        .path-list li:nth-child(-n+2) { list-style: none }
        .path-list a::after { content: attr(data-fold); font-style: italic }
        #status { padding: 0 }
        #status li { display: inline; margin-right: .6em }
        #verdicts a { text-decoration: underline }
        #findings p, #note, #cause { margin: 0 0 5px; font-weight: bold }
        #cause { cursor: pointer }
        #caveats { margin: 3px 0; font-size: 12px }
        p:empty { display: none }
        .hscroll { flex: 1 1 0; min-height: 12em; overflow: auto; background: #fff; color: #222 }
        .hscroll svg { max-width: 100%; min-width: 760px; height: auto }
    </style>`);
}
