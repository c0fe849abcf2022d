// Adapts the page of Stateright 0.31. This text is served in front of its `app.js`, whose functions are hoisted: so
// they can be replaced here, before the page first calls them. `verdicts.rs` defines `dynamo`.
{
    const stock = { App, Status, Step };
    const one = (selector) => document.querySelector(selector);
    const diagram = one('.hscroll');

    // The server words each verdict. Stateright's page knows no "inconclusive", and guesses the truth in a state.
    getProperty = getPropertyForState = ([expectation, name, discoveryPath, more]) =>
        ({ expectation, name, discoveryPath, ...more, summary: `${more.summary}: ` });

    Status = function (status) {
        stock.Status.call(this, status);
        this.scenario = status.scenario ?? '';
        this.bounds = status.bounds ?? '';
        this.progress = status.limit ? `Stopped, ${status.limit} came first` : this.progress;
    };

    Step = function (step) {
        stock.Step.call(this, step);
        this.action = step.prevStep ? this.action : 'all starts';
        this.icons = [...new Set(this.properties.map((property) => property.icon))].join('');
        this.findings = this.properties.filter((property) => property.finding);
    };

    App = function () {
        stock.App.call(this);
        this.showPerStateProperties(true);
        // The end of a run is at the bottom of its diagram. The step that decides it stays in sight.
        this.selectedStep.subscribe(() => setTimeout(() => {
            diagram.scrollTo(0, diagram.scrollHeight);
            const decides = diagram.querySelector('.decides')?.getBoundingClientRect().top ?? Infinity;
            diagram.scrollBy(0, Math.min(0, decides - diagram.getBoundingClientRect().top - 80));
            diagram.onscroll();
        }));
    };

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

    // The check has ended, and a state has one text.
    one('[onclick="runToCompletion()"]').remove();
    one('[data-bind="checked: isCompleteState"]').parentElement.remove();

    const status = one('[data-bind="with: status"]');
    status.insertAdjacentHTML('afterbegin', '<li><label>Scenario:</label> <span data-bind="text: scenario"></span></li>');
    status.insertAdjacentHTML('beforeend', '<li><label>Bounds:</label> <span data-bind="text: bounds"></span></li>');
    one('[data-bind*="Recent path"]').dataset.bind = 'text: progress';

    const verdicts = one('[data-bind*="status().properties"]');
    verdicts.id = 'verdicts';
    verdicts.firstElementChild.dataset.bind = 'attr: {title: p.meaning}';

    diagram.insertAdjacentHTML('beforebegin', `<div id="findings" data-bind="foreach: selectedStep().findings">
        <p class="color-dark padding-small rounded" data-bind="text: icon + ' ' + finding"></p></div>`);

    // Actions have the numbers of the diagram. The first two entries of the list are not actions.
    one('.path-list').start = dynamo.setup - 1;

    document.head.insertAdjacentHTML('beforeend', `<style>
        .path-list li:nth-child(-n+2) { list-style: none }
        .main-flex-left { flex: 0 1 470px }
        .main-flex-right { min-width: 0; margin: 0 10px }
        #verdicts a { text-decoration: underline }
        #findings p { margin: 0 0 5px; font-weight: bold }
        .hscroll { max-height: 82vh; overflow: auto; background: #fff }
        .hscroll svg { max-width: 100%; min-width: 760px; height: auto }
    </style>`);

    if (!location.hash) history.replaceState(null, '', dynamo.opening);
}
